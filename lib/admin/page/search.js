/** The console's search in the paths and the data of all znodes, and in all jobs. */
import { read } from './api.js'
import { address, element, empty, znodeLink } from './elements.js'
import { plural, when } from './words.js'

/** @import { Reads, Status } from '../console/page-types.js' */
/** @import { Change, Fragment } from './main.js' */

/**
 * @typedef {(Reads['api/search'] & { text: string, after: string | undefined, at: number }) | {
 *   text?: undefined }} Report
 */

/** The maximum length of the URL-encoded search text. Servers and proxies refuse longer URLs. */
const ENCODED_LENGTH_MAX = 7000

export const search = {
  title: 'Search',
  isOnce: true,

  /**
   * @param {Fragment} parameters
   * @param {Change} change
   */
  controls({ text = '' }, change) {
    const input = element('input', {
      type: 'search',
      value: text,
      placeholder: 'Text in a path or in data',
      'aria-label': 'Text in a path or in data',
      spellcheck: 'false',
      'data-first': true,
    })
    /** @param {Event} event */
    const onsubmit = (event) => {
      event.preventDefault()
      change({ text: input.value.trim() })
    }
    const button = element('button', { class: 'main' }, 'Search')
    return element('form', { class: 'search', role: 'search', onsubmit }, input, button)
  },

  load,

  /** @param {Report} report */
  show(report) {
    if (report.text === undefined)
      return empty('Searches all znodes and jobs. Letter case does not count.')
    const { text, total, matches, after, next, at } = report
    if (total === 0) return empty(`No znode or job that this console may read has “${text}”.`)
    /** @type {(label: string, to: string | undefined) => HTMLElement} */
    const page = (label, to) =>
      element('a', { class: 'button', href: address('search', { text, after: to }) }, label)
    return element(
      'section',
      { class: 'panel' },
      element('p', { class: 'quiet' }, `${plural(total, 'match', 'matches')}, found `, when(at)),
      element('ul', { class: 'list matches', 'data-arrows': '' }, matches.map(match)),
      element(
        'p',
        { class: 'buttons' },
        after !== undefined && page('First page', undefined),
        next !== undefined && page('Next page', next),
      ),
    )
  },
}

/**
 * @param {Fragment} parameters
 * @param {Status} status
 * @returns {Promise<Report>}
 */
async function load({ text, after }, { at }) {
  if (!text) return {}
  return { text, after, at, ...(await read('api/search', { text: sendable(text), after })) }
}

/**
 * Returns as much of a long text as fits into a request.
 *
 * @param {string} text
 */
function sendable(text) {
  let units = 0
  /** @param {string} character */
  const fits = (character) =>
    (units += new URLSearchParams({ '': character }).toString().length - 1) <= ENCODED_LENGTH_MAX
  return Array.from(text).filter(fits).join('')
}

/** @param {Reads['api/search']['matches'][number]} match */
function match({ path, job, excerpt }) {
  const [before, found, after] = excerpt ?? []
  return element(
    'li',
    {},
    job === undefined
      ? znodeLink(path)
      : element(
          'a',
          { class: 'path', href: address('queue', { path: job.queue, number: job.number }) },
          path,
        ),
    excerpt && element('p', { class: 'payload' }, before, element('mark', {}, found), after),
  )
}
