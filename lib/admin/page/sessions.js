/** The sessions of the ensemble and the ephemerals that they own. */
import { read } from './api.js'
import {
  address,
  element,
  empty,
  memberLink,
  processText,
  sessionLink,
  table,
  znodeLink,
} from './elements.js'
import { count, duration, plural } from './words.js'

/** @import { Session } from '../console/page-types.js' */
/** @import { Child } from './elements.js' */
/** @import { Change, Fragment } from './main.js' */

export const sessions = {
  title: 'Sessions',

  /**
   * @param {Fragment} parameters
   * @param {Change} change
   */
  controls({ id, owners, member = '' }, change) {
    if (id !== undefined) {
      return [
        element('a', { href: address('sessions') }, 'All sessions'),
        element('h1', {}, `Session ${id}`),
      ]
    }
    const box = element('input', {
      type: 'checkbox',
      checked: owners === '1',
      onchange: () => apply(),
    })
    const input = element('input', {
      type: 'number',
      min: '1',
      value: member,
      placeholder: 'Member',
      'aria-label': 'Only sessions of this member',
      oninput: () => apply(),
    })
    const apply = () => change({ owners: box.checked ? '1' : undefined, member: input.value })
    return [input, element('label', { class: 'check' }, box, 'only with ephemerals')]
  },

  load,

  /** @param {Awaited<ReturnType<typeof load>>} report */
  show(report) {
    const { total, sessions: shown, next, id, owners, member, after } = report
    if (id !== undefined) return single(shown[0], id)
    if (shown.length === 0)
      return empty(total === 0 ? 'There are no sessions.' : 'No session matches the filter.')
    /** @type {(text: string, to: number | undefined) => Child} */
    const page = (text, to) => {
      const href = address('sessions', { owners, member, after: to })
      return element('a', { class: 'button', 'data-key': text, href }, text)
    }
    return element(
      'section',
      { class: 'panel' },
      element('p', { class: 'quiet' }, `${plural(total, 'session')} in the ensemble`),
      table('Sessions', ['Session', 'Of', 'Process', 'Timeout', 'Ephemerals'], shown.map(row)),
      element(
        'p',
        { class: 'buttons' },
        after === undefined ? undefined : page('First page', undefined),
        next === undefined ? undefined : page('Next page', next),
      ),
    )
  },
}

/** @param {Fragment} parameters */
async function load({ id, owners, member, after }) {
  const report = await read('api/sessions', id === undefined ? { owners, member, after } : { id })
  return { ...report, id, owners, member, after }
}

/** @param {Session} session */
function row({ id, member, pid, host, isRemote, timeoutMs, ephemerals, paths }) {
  const more = ephemerals - paths.length
  const owned = [
    paths.map((path) => element('div', {}, znodeLink(path))),
    more > 0 && element('a', { href: address('sessions', { id }) }, `and ${count(more)} more`),
  ]
  return [
    sessionLink(id),
    whose(member, isRemote),
    processText({ pid, host }) ?? '–',
    duration(timeoutMs),
    ephemerals === 0 ? element('span', { class: 'quiet' }, 'none') : element('div', {}, owned),
  ]
}

/**
 * @param {number} member
 * @param {boolean} isRemote
 */
function whose(member, isRemote) {
  return element('span', {}, isRemote && 'client of ', memberLink(member))
}

/**
 * @param {Session | undefined} session
 * @param {string} id
 */
function single(session, id) {
  if (session === undefined)
    return empty(`Session ${id} has ended, or this replica has not heard of it.`)
  const { member, isRemote, timeoutMs, ephemerals, paths } = session
  const process = processText(session)
  const owner = [isRemote && 'a ', whose(member, isRemote), process && ` (${process})`]
  const text = ['It belongs to ', owner, `, and ends after ${duration(timeoutMs)} of silence.`]
  const items = paths.map((path) => element('li', {}, znodeLink(path)))
  const heading = `${plural(ephemerals, 'ephemeral')}`
  return element(
    'section',
    { class: 'panel' },
    element('p', {}, text),
    element('h2', {}, heading),
    element('ul', { class: 'list', 'data-arrows': '' }, items),
    paths.length < ephemerals &&
      element('p', { class: 'quiet' }, `The first ${count(paths.length)} are shown.`),
  )
}
