/**
 * The console's front page: what needs attention, and the queues, schedules, stores and limits by
 * their names.
 */
import {
  actionButton,
  askToRemoveSchedule,
  askToRun,
  itemsText,
  nameOf,
  pauseButtons,
} from './actions.js'
import { read } from './api.js'
import { address, badge, element, empty, table } from './elements.js'
import { askForKey } from './keys.js'
import { countsOf, EXTRAS, queueBadges, recordCounts, STATES } from './queue.js'
import { lastRunOf } from './recipe-cards.js'
import { count, duration, inZone, plural, size, when } from './words.js'

/**
 * @import { Member, Overview, QueueRow, Row, ScheduleRow, Status, StoreRow }
 *   from '../console/page-types.js'
 */
/** @import { Problem } from '../console/overview-report.js' */
/** @import { Child } from './elements.js' */
/** @import { Change, Fragment, Refresh } from './main.js' */

/** @typedef {Awaited<ReturnType<typeof load>>} Report */
/** @typedef {QueueRow & ScheduleRow & StoreRow} AnyRow A problem implies its kind of row. */
/** @typedef {[kind: 'bad' | 'warn', word: string, ...sentence: Child[]]} Line */

const NEARLY_FULL = 0.8

/**
 * For each problem that `/api/overview` reports: a function that returns the kind and the text of a
 * badge, then the parts of a sentence.
 *
 * @type {Record<Problem, (row: AnyRow) => Line>}
 */
const PROBLEMS = {
  unreadable: (row) => [
    'bad',
    'unreadable',
    'The jobs of the queue ',
    queueLink(row, 'waiting'),
    ' cannot be read, so its counts are unknown.',
  ],
  dead: (row) => [
    'bad',
    'dead letters',
    'The queue ',
    queueLink(row, 'dead'),
    ` has ${itemsText(row.counts.dead, 'dead')}.`,
  ],
  noWorker: (row) => [
    'bad',
    row.workers ? 'stalled' : 'no worker',
    'The queue ',
    queueLink(row, 'waiting'),
    ` has ${itemsText(row.counts.waiting, 'waiting')}, and no worker takes any.`,
  ],
  overdue: (row) => [
    'warn',
    'overdue',
    'The queue ',
    queueLink(row, 'schedules'),
    ` has ${plural(row.overdue, 'overdue schedule')}.`,
  ],
  paused: (row) => [
    'warn',
    'paused',
    'The queue ',
    queueLink(row, 'waiting'),
    ` is paused, with ${itemsText(row.counts.waiting, 'waiting')}.`,
    row.pausedUntil !== undefined && [' It resumes ', when(row.pausedUntil), '.'],
  ],
  retrying: (row) => [
    'warn',
    'retrying',
    'The queue ',
    queueLink(row, 'delayed'),
    ` has ${itemsText(row.retrying, 'failed')} to try again.`,
  ],
  failed: (row) => [
    'bad',
    'failed',
    'The last run of the schedule ',
    recipeLink(row),
    ' has failed.',
  ],
  noProcess: (row) => ['warn', 'no process', 'No process runs the schedule ', recipeLink(row), '.'],
  nearlyFull: (row) => [
    'warn',
    'nearly full',
    'The store ',
    recipeLink(row),
    ` has used ${percent(row.fullness)} of its room. A full store refuses new keys, unless it evicts old ones.`,
  ],
}

export const overview = {
  title: 'Overview',

  /**
   * @param {Fragment} parameters
   * @param {Change} change
   */
  controls({ filter = '' }, change) {
    const label = 'Filter by name'
    /** @param {{ target: HTMLInputElement }} event */
    const oninput = ({ target }) => change({ filter: target.value })
    return element('input', {
      type: 'search',
      value: filter,
      placeholder: label,
      'aria-label': label,
      spellcheck: 'false',
      oninput,
    })
  },

  load,

  /**
   * @param {Report} report
   * @param {Refresh} refresh
   */
  show(report, refresh) {
    const { queues, schedules, stores, limits, canWrite, filter } = report
    /** @type {(kind: 'store' | 'limit') => (row: Overview['limits']['rows'][number]) => Child[]} */
    const keyCells = (kind) => (row) => [
      recipeLink(row),
      size(row.bytes),
      actionButton(
        'Look up a key',
        `${kind} ${row.path}`,
        () => askForKey(kind, row, canWrite),
        refresh,
      ),
    ]
    const extras = Object.entries(EXTRAS).filter(([name]) => queues.rows.some((row) => name in row))
    const columns = { ...STATES, ...Object.fromEntries(extras) }
    const panels = [
      panel(queues, ['Queue', ...Object.values(columns), 'Oldest item', ''], (row) => [
        ...queueCells(row, columns),
        canWrite && pauseButtons(row, refresh),
      ]),
      panel(schedules, ['Schedule', 'Times', 'Last run', 'Next run', ''], (row) => [
        ...scheduleCells(row),
        canWrite &&
          (row.processes > 0
            ? actionButton('Run now', row.path, () => askToRun(row), refresh)
            : actionButton('Remove', row.path, () => askToRemoveSchedule(row), refresh, 'danger')),
      ]),
      stores.total + limits.total > 0 &&
        element(
          'div',
          { class: 'cards' },
          panel(stores, ['Store', 'Stored', ''], keyCells('store')),
          panel(limits, ['Limit', 'Stored', ''], keyCells('limit')),
        ),
    ]
    const none = filter
      ? 'No name matches the filter.'
      : 'Queues, schedules, stores and limits appear here while they are in use.'
    return [attention(report), panels.some(Boolean) ? panels : empty(none), lastBackup(report)]
  },
}

/**
 * @param {Fragment} parameters
 * @param {Status} status
 */
async function load({ filter }, { archive, bytes, bytesLimit, established }) {
  const [report, { members, isFromLeader }] = await Promise.all([
    read('api/overview', { filter }),
    read('api/members'),
  ])
  for (const row of report.queues.rows) recordCounts(row)
  /** @param {Member} member */
  const isAway = ({ voter, connected, adopter, isSilent }) =>
    isSilent || (isFromLeader && voter && connected === false && adopter === undefined)
  const used = bytes >= NEARLY_FULL * bytesLimit && percent(bytes / bytesLimit)
  return {
    ...report,
    archive,
    filter,
    established,
    used,
    away: members.filter(isAway).map(({ id }) => id),
  }
}

/** @param {Report} report */
function lastBackup({ archive, filter }) {
  if (archive?.savedAt === undefined || filter) return undefined
  const text = ['The last backup in the archive is from ', when(archive.savedAt), '.']
  return element('p', { class: 'quiet' }, text)
}

/**
 * @param {Status['archive']} archive
 * @returns {(Line | false)[]}
 */
function archiveProblems(archive) {
  if (archive === undefined) return []
  const { lastBackup: name, failure, kept } = archive
  return [
    failure !== undefined && ['bad', 'archive', `Backups fail: ${failure}`],
    name === undefined && [
      'warn',
      'no backup',
      'The archive has no known backup of this ensemble.',
    ],
    ...kept.map(keptBackup),
  ]
}

/**
 * @param {string} name
 * @returns {Line}
 */
function keptBackup(name) {
  const text = `The archive keeps ${name}, which may have writes that this ensemble lacks.`
  return ['warn', 'archive', text]
}

/** @param {Report} report */
function attention(report) {
  const { archive, queues, schedules, stores, established, used, away, filter } = report
  /** @param {string} text */
  const ensemble = (text) => element('a', { href: address('ensemble') }, text)
  /** @type {(id: number) => Line} */
  const absence = (id) => ['warn', 'member', ensemble(`Member ${id}`), ' does not answer.']
  /** @type {(Line | false)[]} */
  const found = [
    !established && ['bad', 'no leader', ensemble('The ensemble'), ' has no leader.'],
    used !== false && [
      'bad',
      'nearly full',
      ensemble('The state'),
      ` has used ${used} of its limit.`,
    ],
    ...archiveProblems(archive),
    ...away.map(absence),
    ...[...queues.rows, ...schedules.rows, ...stores.rows].flatMap((row) =>
      row.problems.map((problem) => PROBLEMS[problem](/** @type {AnyRow} */ (row))),
    ),
  ]
  const all = found.filter((line) => line !== false)
  if (all.length === 0)
    return (
      !filter &&
      element('p', { class: 'panel' }, badge('good', 'fine'), ' Nothing needs attention.')
    )
  const lines = all
    .toSorted(([left], [right]) => Number(right === 'bad') - Number(left === 'bad'))
    .map(([kind, word, ...text]) =>
      element('li', {}, element('p', {}, badge(kind, word), ' ', text)),
    )
  return element(
    'section',
    { class: 'panel attention' },
    element('h2', { class: 'row' }, 'Needs attention'),
    element('ul', { class: 'lines', 'data-arrows': '' }, lines),
  )
}

/**
 * @template {Row} Each
 * @param {{ total: number, rows: readonly Each[] }} section
 * @param {string[]} heads
 * @param {(row: Each) => Child[]} cellsOf
 */
function panel({ total, rows }, heads, cellsOf) {
  if (total === 0) return undefined
  // Rows are sorted by path, so that a row does not move when its problems change, and a click hits
  // the intended button.
  const sorted = rows.toSorted((left, right) => left.path.localeCompare(right.path))
  const rest =
    total > rows.length &&
    element('p', { class: 'quiet' }, `The filter finds the ${count(total - rows.length)} others.`)
  return element(
    'section',
    { class: 'panel overview' },
    table(`${heads[0]}s`, heads, sorted.map(cellsOf)),
    rest,
  )
}

/**
 * @param {QueueRow} row
 * @param {Record<string, string>} columns
 */
function queueCells(row, columns) {
  const { oldestAgeMs } = row
  const counts = countsOf(row)
  return [
    element('span', { class: 'who' }, queueLink(row), queueBadges(row)),
    ...Object.keys(columns).map((state) =>
      counts[state] === 0 ? '0' : queueLink(row, state, count(counts[state])),
    ),
    oldestAgeMs === undefined ? '–' : duration(oldestAgeMs),
  ]
}

/** @param {ScheduleRow} row */
function scheduleCells(row) {
  const { expression, timeZone, nextRun } = row
  /** @param {number} at */
  const time = (at) => inZone(at, timeZone)
  return [
    recipeLink(row),
    element('span', {}, element('span', { class: 'path' }, expression), ` (${timeZone})`),
    element('div', {}, lastRunOf(row, time)),
    nextRun === undefined ? 'none' : element('div', {}, time(nextRun)),
  ]
}

/**
 * @param {Row} row
 * @param {string} [state]
 * @param {string} [text]
 */
function queueLink(row, state, text) {
  const href = address('queue', { path: row.path, state })
  return element(
    'a',
    { href, class: state === 'dead' && 'problem', 'data-key': `${href} ${text === undefined}` },
    text ?? nameOf(row),
  )
}

/** @param {Row} row */
function recipeLink(row) {
  const href = address('recipes', { path: row.path })
  return element('a', { href, 'data-key': href }, nameOf(row))
}

/** @param {number} share */
function percent(share) {
  return `${Math.min(Math.round(100 * share), 100)} %`
}
