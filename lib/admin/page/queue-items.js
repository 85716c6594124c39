/**
 * Renders one page of a queue's items. An item can be expanded to show the stack trace of its
 * error, and its times.
 */
import { actionButton, askToCancel, askToRemove, runItem } from './actions.js'
import { badge, element, processText } from './elements.js'
import { payload } from './recipe-cards.js'
import { plural, when } from './words.js'

/** @import { Item } from '../console/page-types.js' */
/** @import { Child } from './elements.js' */
/** @import { Refresh } from './main.js' */
/** @import { Report } from './queue.js' */

/**
 * For each state: the label and the field of the timestamp that an item's summary shows.
 *
 * @type {Record<Item['state'], [label: string, field: keyof Item & `${string}At`]>}
 */
const TIMES = {
  waiting: ['put ', 'createdAt'],
  running: ['started ', 'startedAt'],
  delayed: ['due ', 'dueAt'],
  dead: ['failed ', 'failedAt'],
  completed: ['completed ', 'completedAt'],
}

/** @type {Partial<Record<Item['state'], string>>} */
const RUN_LABELS = { dead: 'Retry', delayed: 'Run now' }

/**
 * The paths of the expanded items, so that they stay expanded when the list is rendered again.
 *
 * @type {Set<string>}
 */
const expanded = new Set()

/**
 * @param {Report} report
 * @param {Refresh} refresh
 */
export function itemList({ items, canWrite, isLookup }, refresh) {
  const lines = items.map((item) =>
    element('li', {}, details(item, isLookup), canWrite && buttons(item, refresh)),
  )
  return element('ul', { class: 'lines items' }, lines)
}

/**
 * @param {Item} item
 * @param {boolean} withState
 */
function details(item, withState) {
  const { path, state, id, name, key, attempts, error, stack, priority, createdAt } = item
  const [word, time] = TIMES[state]
  const failures = state === 'completed' ? attempts - 1 : attempts
  const process = processText(item)
  /** @param {{ target: HTMLDetailsElement }} event */
  const ontoggle = ({ target }) => (target.open ? expanded.add(path) : expanded.delete(path))
  const head = element(
    'p',
    { class: 'who' },
    id === undefined ? quiet('no id') : idOrKey(id),
    name !== undefined && quiet('name ', idOrKey(name)),
    key !== undefined && quiet('key ', idOrKey(key)),
    withState && badge(state === 'dead' ? 'bad' : '', state),
    item[time] !== undefined && quiet(word, when(item[time]), process && ` in ${process}`),
    failures > 0 && badge('', plural(failures, 'failed attempt')),
  )
  return element(
    'details',
    { open: expanded.has(path), ontoggle },
    element(
      'summary',
      { 'data-key': path },
      head,
      element(
        'p',
        { class: 'payload problem' },
        error && state === 'completed' && 'no result: ',
        error,
      ),
      payload(item),
      item.progress && payload(item.progress, 'progress'),
      item.result && payload(item.result, 'result'),
    ),
    stack && element('pre', {}, stack),
    quiet(
      `priority ${priority} · `,
      createdAt !== undefined && ['put ', when(createdAt), ' · '],
      element('span', { class: 'path' }, path),
    ),
  )
}

/**
 * @param {Item} item
 * @param {Refresh} refresh
 */
function buttons(item, refresh) {
  const run = RUN_LABELS[item.state]
  return element(
    'div',
    { class: 'buttons' },
    run && actionButton(run, item.path, () => runItem(item), refresh),
    item.state === 'running'
      ? actionButton('Cancel job', item.path, () => askToCancel(item), refresh, 'danger')
      : actionButton('Delete', item.path, () => askToRemove(item), refresh, 'danger'),
  )
}

/**
 * Renders an id, a key or a job's name. JSON quotes make an empty text, outer white space and
 * control characters visible.
 *
 * @param {string} text
 */
export function idOrKey(text) {
  return element(
    'bdi',
    { class: 'path name' },
    /^$|^\s|\s$|\p{Cc}/u.test(text) ? JSON.stringify(text) : text,
  )
}

/** @param {...Child} text */
export function quiet(...text) {
  return element('span', { class: 'quiet' }, text)
}
