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
  pauseButton,
} from './actions.js'
import { read } from './api.js'
import { address, badge, element, empty, table } from './elements.js'
import { askForKey } from './keys.js'
import { countsOf, EXTRAS, queueBadges, recordCounts, STATES } from './queue.js'
import { lastRunOf } from './recipe-cards.js'
import { count, duration, plural, size, when } from './words.js'

const NEARLY_FULL = 0.8

/**
 * For each problem that `/api/overview` reports: a function that returns the kind and the text of a
 * badge, then the parts of a sentence.
 */
const PROBLEMS = {
  dead: (row) => [
    'bad',
    'dead letters',
    'The queue ',
    queueLink(row, 'dead'),
    ` has ${itemsText(row.counts.dead, 'dead')}.`,
  ],
  noWorker: (row) => [
    'bad',
    'no worker',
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

  controls({ filter = '' }, change) {
    const label = 'Filter by name'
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

  async load({ filter }, { archive, bytes, bytesLimit, established, pathConflict }) {
    const [report, { members, isFromLeader }] = await Promise.all([
      read('api/overview', { filter }),
      read('api/members'),
    ])
    for (const row of report.queues.rows) recordCounts(row)
    const isAway = ({ voter, connected, adopter, isSilent }) =>
      isSilent || (isFromLeader && voter && !connected && adopter === undefined)
    const used = bytes >= NEARLY_FULL * bytesLimit && percent(bytes / bytesLimit)
    return {
      ...report,
      archive,
      filter,
      established,
      pathConflict,
      used,
      away: members.filter(isAway).map(({ id }) => id),
    }
  },

  show(report, refresh) {
    const { queues, schedules, stores, limits, canWrite, filter } = report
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
        canWrite && pauseButton(row, refresh),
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
      : 'Queues, schedules, stores and limits appear here while they hold something.'
    return [attention(report), panels.some(Boolean) ? panels : empty(none), lastBackup(report)]
  },
}

function lastBackup({ archive, filter }) {
  if (archive?.savedAt === undefined || filter) return undefined
  const text = ['The last backup in the archive is from ', when(archive.savedAt), '.']
  return element('p', { class: 'quiet' }, text)
}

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
    ...kept.map((each) => [
      'warn',
      'archive',
      `The archive keeps ${each}, which may have writes that this ensemble lacks.`,
    ]),
  ]
}

function attention(report) {
  const { archive, queues, schedules, stores, established, used, away, filter } = report
  const ensemble = (text) => element('a', { href: address('ensemble') }, text)
  const all = [
    !established && ['bad', 'no leader', ensemble('The ensemble'), ' has no leader.'],
    report.pathConflict && ['bad', 'two directories', `${report.pathConflict}.`],
    used && ['bad', 'nearly full', ensemble('The state'), ` has used ${used} of its limit.`],
    ...archiveProblems(archive),
    ...away.map((id) => ['warn', 'member', ensemble(`Member ${id}`), ' does not answer.']),
    ...[queues, schedules, stores].flatMap(({ rows }) =>
      rows.flatMap((row) => row.problems.map((problem) => PROBLEMS[problem](row))),
    ),
  ].filter(Boolean)
  if (all.length === 0)
    return (
      !filter &&
      element('p', { class: 'panel' }, badge('good', 'fine'), ' Nothing needs attention.')
    )
  const lines = all
    .toSorted(([left], [right]) => (right === 'bad') - (left === 'bad'))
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

function scheduleCells(row) {
  const { expression, timeZone, nextRun } = row
  return [
    recipeLink(row),
    element('span', {}, element('span', { class: 'path' }, expression), ` (${timeZone})`),
    element('div', {}, lastRunOf(row, when)),
    nextRun === undefined ? 'none' : when(nextRun),
  ]
}

function queueLink(row, state, text) {
  const href = address('queue', { path: row.path, state })
  return element(
    'a',
    { href, class: state === 'dead' && 'problem', 'data-key': `${href} ${text === undefined}` },
    text ?? nameOf(row),
  )
}

function recipeLink(row) {
  const href = address('recipes', { path: row.path })
  return element('a', { href, 'data-key': href }, nameOf(row))
}

function percent(share) {
  return `${Math.min(Math.round(100 * share), 100)} %`
}
