/**
 * The console's view of one queue: a tab and a plot for each state, the errors of its dead letters,
 * and its items.
 */
import { actionButton, askForAll, itemsText, nameOf, namedText, pauseButtons } from './actions.js'
import { read } from './api.js'
import { address, badge, element, empty } from './elements.js'
import { sparkline } from './plot.js'
import { itemList } from './queue-items.js'
import { scheduleList } from './queue-schedules.js'
import { count, duration, plural, when } from './words.js'

/** @import { Queue, QueueRow } from '../console/page-types.js' */
/** @import { Chosen } from './actions.js' */
/** @import { Child } from './elements.js' */
/** @import { Fragment, Refresh } from './main.js' */

/** @typedef {Awaited<ReturnType<typeof load>>} Report */

export const STATES = { waiting: 'Waiting', running: 'Running', delayed: 'Delayed', dead: 'Dead' }
/** These tabs and columns appear only if a queue has such data. */
export const EXTRAS = { completed: 'Completed', schedules: 'Schedules' }
const PAGE_SIZE = 25
const STEP_MS = 2000
const STEPS_MIN = 30
const STEPS_MAX = 150

/**
 * The item counts that this page has seen, by queue path, for the plots. The server keeps no such
 * history, because counting is expensive.
 *
 * @type {Map<string, Record<string, number>[]>}
 */
const histories = new Map()

/**
 * @param {Queue | QueueRow} queue
 * @returns {Record<string, number>}
 */
export function countsOf({ counts, completed = 0, schedules = 0 }) {
  return { ...counts, completed, schedules }
}

/** @param {Queue | QueueRow} report */
export function recordCounts(report) {
  const { path } = report
  const now = Date.now()
  const recent = (histories.get(path) ?? []).filter(({ at }) => at > now - STEPS_MAX * STEP_MS)
  histories.set(path, [...recent, { at: now, ...countsOf(report) }])
}

/** @param {Queue | QueueRow} queue */
export function queueBadges({ isPaused, pausedUntil, lacksWorker, overdue = 0, workers }) {
  return [
    workers !== undefined && badge('', plural(workers, 'worker')),
    isPaused &&
      badge('warn', 'paused', pausedUntil !== undefined && [', resumes ', when(pausedUntil)]),
    lacksWorker && badge('bad', workers ? 'stalled' : 'no worker'),
    overdue > 0 && badge('warn', 'overdue'),
  ]
}

export const queue = {
  title: 'Queue',

  /** @param {Fragment} parameters */
  controls(parameters) {
    const { path } = parameters
    return [
      element('a', { href: address('overview') }, 'All queues'),
      searchForm('The id to find', 'Find', parameters.id, (id) => {
        const state = parameters.state === 'schedules' ? parameters.state : undefined
        return { path, state, id }
      }),
      searchForm('Only jobs with this name', 'Filter', parameters.name, (name) => {
        return { path, state: parameters.state, name }
      }),
    ]
  },

  load,

  /**
   * @param {Report} report
   * @param {Refresh} refresh
   */
  show(report, refresh) {
    const { canWrite, oldestAgeMs, groups = [], isLookup } = report
    if (!report.isFound) return notFound(report)
    const age =
      oldestAgeMs !== undefined && `The oldest item became due ${duration(oldestAgeMs)} ago.`
    return [
      element(
        'div',
        { class: 'row' },
        element('h1', { class: 'name' }, nameOf(report)),
        queueBadges(report),
        element('span', { class: 'quiet' }, age),
        canWrite && pauseButtons(report, refresh),
      ),
      !canWrite &&
        element(
          'p',
          { class: 'quiet' },
          'This console only reads. Actions need admin(…, { write: true }), or --admin-write.',
        ),
      element(
        'nav',
        { class: 'tabs', 'aria-label': 'States' },
        Object.entries({ ...STATES, ...EXTRAS })
          .filter(([state]) => state in STATES || state in report || state === report.state)
          .map(([state, title]) => tab(report, state, title)),
      ),
      groups.length > 0 && errors(report, refresh),
      element(
        'section',
        { class: 'panel' },
        isLookup ? found(report, refresh) : page(report, refresh),
      ),
    ]
  },
}

/** @param {Report} report */
function notFound(report) {
  return element(
    'div',
    { class: 'empty' },
    element('b', {}, 'The queue ', nameOf(report), ' was not found.'),
    element('p', {}, 'Check its name. An empty queue without a worker is not stored either.'),
  )
}

/**
 * @param {string} label
 * @param {string} verb
 * @param {string | undefined} value
 * @param {(text: string) => Fragment} targetOf Returns the parameters of the view to open.
 */
function searchForm(label, verb, value, targetOf) {
  const input = element('input', {
    type: 'search',
    value: value ?? '',
    placeholder: label,
    'aria-label': label,
    spellcheck: 'false',
  })
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault()
    location.hash = address('queue', targetOf(input.value))
  }
  return element(
    'form',
    { class: 'find', role: 'search', onsubmit },
    input,
    element('button', {}, verb),
  )
}

/** @param {Fragment} parameters */
async function load(parameters) {
  const { path, state, group, id, number, offset } = parameters
  // A read leaves out an empty parameter and a write does not, so they would select other jobs.
  const name = parameters.name?.trim() ? parameters.name : undefined
  const report = await read('api/queue', {
    path,
    state,
    name,
    group,
    id,
    number,
    offset,
    limit: PAGE_SIZE,
  })
  // The server chooses the initial tab. It is remembered here, so that a refresh cannot put
  // another tab's buttons under the pointer.
  parameters.state = report.state
  recordCounts(report)
  const jobName = report.jobName ?? name
  return { ...report, jobName, group, id, isLookup: (id ?? number) !== undefined, at: Date.now() }
}

/**
 * @param {Report} report
 * @param {string} state
 * @param {string} title
 */
function tab(report, state, title) {
  const { path, state: current, jobName, isLookup } = report
  const counts = countsOf(report)
  const samples = histories.get(path) ?? []
  const end = samples[samples.length - 1].at
  const length = Math.floor((end - samples[0].at) / STEP_MS) + 2
  const values = Array.from({ length }, (_, step) => {
    const time = end - (length - 1 - step) * STEP_MS
    return (samples.findLast(({ at }) => at <= time) ?? samples[0])[state]
  })
  const isCurrent = state === current && !isLookup
  return element(
    'a',
    {
      class: 'tile',
      href: address('queue', { path, state, name: jobName }),
      'aria-current': isCurrent && 'page',
      'data-key': state,
    },
    element('h2', {}, title),
    element(
      'p',
      { class: state === 'dead' && counts.dead > 0 ? 'figure problem' : 'figure' },
      count(counts[state]),
    ),
    sparkline(title, values, Math.max(STEPS_MIN, length)),
  )
}

/**
 * @param {Report} report
 * @param {Refresh} refresh
 */
function errors(report, refresh) {
  const { path, jobName: name, groups = [], deaths } = report
  const lines = groups.map((one) => {
    const { group, error, firstAt, lastAt } = one
    const pattern = one.count > 1 ? (one.pattern ?? error) : error
    const href = address('queue', { path, state: 'dead', name, group })
    return element(
      'li',
      { 'aria-current': group === report.group && 'true' },
      element(
        'div',
        {},
        element(
          'p',
          { class: 'who' },
          element('a', { href, class: 'name', 'data-key': group }, itemsText(one.count, 'dead')),
          element('span', { class: 'quiet' }, 'first ', when(firstAt), ', last ', when(lastAt)),
        ),
        element('p', { class: 'payload problem' }, pattern),
        pattern !== error && element('p', { class: 'payload' }, 'newest: ', error),
      ),
      bulkButtons(report, one, 'these', refresh),
    )
  })
  // `total` counts only the chosen group, and `counts` ignores the name.
  const named = report.group === undefined ? report.total : 0
  const letters = name === undefined ? report.counts.dead : named
  const others = groups.reduce((rest, one) => rest - one.count, letters)
  const all =
    report.group === undefined
      ? bulkButtons(report, { count: report.total }, 'all', refresh)
      : element('a', { href: address('queue', { path, state: 'dead', name }) }, 'Show all')
  return element(
    'section',
    { class: 'panel errors' },
    element(
      'div',
      { class: 'row' },
      element('h2', {}, name === undefined ? 'By error' : ['Items', namedText(name), ', by error']),
      all,
    ),
    deaths && deadLetterPlot(deaths),
    element('ul', { class: 'lines' }, lines),
    others > 0 && element('p', { class: 'quiet' }, `and ${count(others)} with rarer errors`),
  )
}

/** @param {NonNullable<Queue['deaths']>} deaths */
function deadLetterPlot({ stepMs, counts }) {
  const texts = [
    `${duration(counts.length * stepMs)} ago`,
    `at most ${count(Math.max(...counts))} in ${duration(stepMs)}`,
    'now',
  ]
  return element(
    'div',
    { class: 'chart deaths' },
    sparkline('New dead letters', counts, counts.length),
    element(
      'p',
      { class: 'quiet axis' },
      texts.map((text) => element('span', {}, text)),
    ),
  )
}

/**
 * @param {Report} report
 * @param {Chosen} chosen
 * @param {'all' | 'these'} word
 * @param {Refresh} refresh
 */
function bulkButtons(report, chosen, word, refresh) {
  if (!report.canWrite || ['running', 'schedules'].includes(report.state)) return undefined
  /** @type {(verb: string, action: 'retryAll' | 'clear', kind: string | false) => Child} */
  const button = (verb, action, kind) =>
    actionButton(
      `${verb} ${report.jobName === undefined ? word : 'these'}`,
      chosen.group === undefined ? report.path : `${report.path}, group ${chosen.group}`,
      () => askForAll(report, action, chosen),
      refresh,
      kind,
    )
  return element(
    'div',
    { class: 'buttons' },
    report.state === 'dead' && button('Retry', 'retryAll', word === 'all' && 'main'),
    button('Delete', 'clear', 'danger'),
  )
}

/**
 * @param {Report} report
 * @param {Refresh} refresh
 */
function found(report, refresh) {
  if (report.state === 'schedules')
    return report.total > 0
      ? scheduleList(report, refresh)
      : empty('No schedule has exactly this id.')
  if (report.total > 0) return itemList(report, refresh)
  const reason = report.id === undefined ? 'The item is gone.' : 'No item has exactly this id.'
  return empty(`${reason} A finished item is kept only with keepCompleted.`)
}

/**
 * @param {Report} report
 * @param {Refresh} refresh
 */
function page(report, refresh) {
  const { state, jobName, group, total, offset } = report
  const named = namedText(jobName)
  if (total === 0 && state === 'schedules') return empty('The queue has no schedule', named, '.')
  // A group falls apart when few of its errors are left.
  if (total === 0 && group && report.groups?.length)
    return empty('This group no longer exists. Any rest of it is in the groups above.')
  if (total === 0) return empty('No item', named, ` is ${state}.`)
  const range =
    total > PAGE_SIZE && `${count(offset + 1)}–${count(Math.min(offset + PAGE_SIZE, total))} of `
  return [
    element(
      'div',
      { class: 'row' },
      element(
        'h2',
        {},
        range,
        itemsText(total, state),
        named,
        ['dead', 'completed'].includes(state) && ', newest first',
      ),
      pageLinks(report, 'top'),
      state !== 'dead' && bulkButtons(report, { count: total }, 'all', refresh),
    ),
    state === 'schedules' ? scheduleList(report, refresh) : itemList(report, refresh),
    element('div', { class: 'row' }, pageLinks(report, 'bottom')),
  ]
}

/**
 * @param {Report} report
 * @param {'top' | 'bottom'} place
 */
function pageLinks({ path, state, jobName, group, total, offset }, place) {
  /** @type {(text: string, to: number) => Child} */
  const link = (text, to) =>
    element(
      'a',
      {
        href: address('queue', { path, state, name: jobName, group, offset: to }),
        'data-key': `${text} ${place}`,
      },
      text,
    )
  const last = (Math.ceil(total / PAGE_SIZE) - 1) * PAGE_SIZE
  return [
    offset > 0 && [link('First', 0), link('Previous', Math.max(offset - PAGE_SIZE, 0))],
    offset + PAGE_SIZE < total && [link('Next', offset + PAGE_SIZE), link('Last', last)],
  ]
}
