/**
 * Renders the card of one recipe: its holders and waiters, and the details that are specific to its
 * kind.
 */
import {
  address,
  badge,
  element,
  memberLink,
  processText,
  sessionLink,
  znodeLink,
} from './elements.js'
import { count, duration, inZone, isPast, plural, since, size, when } from './words.js'

/** @import { Contender, Recipe, Schedule } from '../console/page-types.js' */
/** @import { OwnerReport } from '../console/processes.js' */
/** @import { Payload } from '../console/recipe-details.js' */
/** @import { Child } from './elements.js' */

/**
 * The title of each kind, and the headings of its holders and its waiters.
 *
 * @type {Record<Recipe['kind'], [title: string, holders?: string, waiters?: string]>}
 */
export const KINDS = {
  lock: ['Lock', 'Held by', 'Waiting'],
  readWriteLock: ['Read-write lock', 'Held by', 'Waiting'],
  semaphore: ['Semaphore', 'Permits taken', 'Waiting'],
  election: ['Election', 'Leader', 'Candidates'],
  schedule: ['Schedule', 'Has the turn', 'Standing by'],
  shards: ['Shards'],
  queue: ['Queue'],
  group: ['Group', 'Members'],
  rateLimiter: ['Rate limiter'],
  topic: ['Topic'],
  store: ['Store'],
  doubleBarrier: ['Double barrier', 'Inside', 'Waiting to enter'],
  simpleLock: ['Simple lock', 'Held by'],
  barrier: ['Barrier', 'Closed by'],
}

/** A run is marked as overdue if it has not started this long after its scheduled time. */
const OVERDUE_MS = 10_000

/**
 * @param {Recipe} recipe
 * @param {{ isAll: boolean }} view `isAll` is true on the page of this one recipe.
 */
export function card(recipe, view) {
  const { path, schedule, shards, rate, keys, dead = 0, holding } = recipe
  const [name, first, others] = wordsOf(recipe)
  const target = view.isAll ? undefined : path
  return element(
    'article',
    { class: `panel card ${recipe.kind}` },
    element(
      'div',
      { class: 'row' },
      element('span', { class: 'badge' }, name),
      element('h2', {}, znodeLink(path)),
      schedule && holding === 0 && badge('bad', 'no process runs it'),
      dead > 0 && badge('bad', plural(dead, 'dead letter')),
    ),
    schedule && scheduleDetails(schedule, view),
    recipe.counts && queueDetails(recipe, recipe.counts),
    rate && rateDetails(rate),
    recipe.topic && topicDetails(recipe.topic),
    keys && keyDetails(keys),
    shards && shardOwners(shards, holding),
    first && holders(recipe, first, others === undefined, target),
    others && waiters(recipe, others, target),
    recipe.counts && element('a', { href: address('queue', { path }) }, 'Items and actions'),
  )
}

/**
 * True if an operator should look at the recipe before the others.
 *
 * @param {Recipe} recipe
 */
export function isTroubled({ dead = 0, schedule, shards, holding }) {
  const isFailing = schedule !== undefined && (schedule.failures > 0 || schedule.processes === 0)
  return dead > 0 || isFailing || (shards?.count ?? 0) > holding
}

/** @param {Recipe} recipe */
function wordsOf({ kind, path, holders: all }) {
  if (kind === 'election' && /\/singletons\/[^/]+$/.test(path))
    return ['Singleton', 'Runs in', 'Standing by']
  // The server reports any ephemerals with data as a group. They are shown as a group only if their
  // data looks like JSON.
  if (kind === 'group' && !all.every(({ data = '' }) => /^([[{"]|null$)/.test(data)))
    return ['Ephemerals', 'Children']
  return KINDS[kind]
}

/**
 * @param {Recipe} recipe
 * @param {string} title
 * @param {boolean} isWhole
 * @param {string | undefined} target
 */
function holders({ kind, permits, holding, holders: shown }, title, isWhole, target) {
  const taken = permits === undefined ? count(holding) : `${count(holding)} of ${count(permits)}`
  const items = shown.map((one) => element('li', {}, holder(one, kind)))
  return element(
    'section',
    { class: isWhole ? 'holders whole' : 'holders' },
    heading(title, taken),
    element('ul', {}, items),
    rest(holding - shown.length, target),
  )
}

/**
 * @param {Recipe} recipe
 * @param {string} title
 * @param {string | undefined} target
 */
function waiters({ waiting, waiters: shown }, title, target) {
  const items = shown.map((one) => element('li', {}, waiter(one)))
  return element(
    'section',
    {},
    heading(title, count(waiting)),
    element('ol', {}, items),
    rest(waiting - shown.length, target),
  )
}

/**
 * @param {Contender} contender
 * @param {Recipe['kind']} kind
 */
function holder(contender, kind) {
  const { znode, since: at, token } = contender
  const link = element(
    'a',
    { href: address('znodes', { path: znode }), class: 'number' },
    String(token),
  )
  return [
    element(
      'p',
      { class: 'who' },
      who(contender),
      element('span', { class: 'quiet' }, 'token ', link, ' · ', since(at)),
    ),
    kind === 'group' && element('p', { class: 'who' }, znodeLink(znode, nameOf(znode))),
    kind !== 'schedule' && payload(contender),
  ]
}

/** @param {Contender} contender */
function waiter(contender) {
  const time = element('span', { class: 'quiet' }, since(contender.since))
  return element('p', { class: 'who' }, who(contender, time))
}

/**
 * @param {OwnerReport & Pick<Contender, 'role' | 'session'>} owner
 * @param {Child} [time]
 */
function who({ role, member, session, isRemote, pid, host }, time) {
  const process = processText({ pid, host }) ?? `member ${member}`
  const name = isRemote ? `client of ${process}` : process
  return [
    role !== undefined && badge(role, role),
    element('b', {}, member === undefined ? 'ended' : name),
    time,
    element(
      'span',
      { class: 'quiet' },
      member !== undefined && [memberLink(member), ' · '],
      'session ',
      sessionLink(session),
    ),
  ]
}

/**
 * @param {Payload} payload
 * @param {string} [label]
 */
export function payload({ data, bytes }, label) {
  if (!bytes) return undefined
  if (data === undefined) return element('p', { class: 'payload' }, `${size(bytes)}, not text`)
  const isCut = new Blob([data]).size < bytes
  return element(
    'p',
    { class: 'payload' },
    label && element('b', {}, `${label}: `),
    isCut ? `${data}… (${size(bytes)})` : data,
  )
}

/**
 * @param {Schedule} schedule
 * @param {(at: number) => Child} time Renders a timestamp.
 */
export function lastRunOf({ lastRun, ended, running, failures }, time) {
  const now = running && element('p', {}, badge('', 'running'), ' for ', since(running.startedAt))
  // A record may have only the time.
  if (ended === undefined)
    return now ?? (lastRun === undefined ? 'none with these times' : time(lastRun))
  const { startedAt, duration: ms, error, byHand } = ended
  const failed = failures > 1 ? `failed ${count(failures)} times in a row` : 'failed'
  const took = ms !== undefined && `, took ${ms < 1000 ? `${Math.round(ms)} ms` : duration(ms)}`
  return [
    now,
    error === undefined ? badge('good', 'succeeded') : badge('bad', failed),
    [' ', time(startedAt), byHand && ', by hand', took],
    element('p', { class: 'payload problem' }, error),
  ]
}

/**
 * @param {Schedule} schedule
 * @param {{ isAll: boolean }} view
 */
function scheduleDetails(schedule, { isAll }) {
  const { expression, timeZone, nextRun, ended } = schedule
  const stack = isAll && ended?.stack && element('pre', {}, ended.stack)
  /** @param {number} at */
  const time = (at) => inZone(at, timeZone)
  const overdue = isPast(nextRun ?? Infinity, OVERDUE_MS) && [' ', badge('warn', 'overdue')]
  return detailList([
    ['Times', [element('span', { class: 'path' }, expression), ` (${timeZone})`]],
    ['Last run', [lastRunOf(schedule, time), stack]],
    ['Next run', nextRun === undefined ? 'none' : [time(nextRun), overdue]],
  ])
}

/**
 * @param {Recipe} recipe
 * @param {NonNullable<Recipe['counts']>} counts
 */
function queueDetails({ oldestAgeMs, workers, completed, schedules }, counts) {
  return detailList([
    ['Waiting', count(counts.waiting)],
    ['Running', count(counts.running)],
    ['Delayed', count(counts.delayed)],
    ['Dead', count(counts.dead)],
    ...(workers ? [['Workers', count(workers)]] : []),
    ...(completed ? [['Completed', count(completed)]] : []),
    ...(schedules ? [['Schedules', count(schedules)]] : []),
    ['Oldest item', oldestAgeMs === undefined ? 'none is due' : duration(oldestAgeMs)],
  ])
}

/** @param {NonNullable<Recipe['rate']>} rate */
function rateDetails({ taken, end }) {
  return detailList([
    ['Permits taken', count(taken)],
    ['End of that interval', when(end)],
  ])
}

/** @param {NonNullable<Recipe['topic']>} topic */
function topicDetails(topic) {
  return detailList([
    ['In use', since(topic.since)],
    ['Writes', count(topic.writes)],
    ['Last write', [when(topic.lastAt), payload(topic)]],
  ])
}

/** @param {NonNullable<Recipe['keys']>} keys */
function keyDetails({ count: keys, isExact, znodes, bytes }) {
  return detailList([
    [
      isExact ? 'Keys' : 'Keys at the last checkpoint',
      keys === undefined ? 'unknown' : count(keys),
    ],
    ['Stored', `${size(bytes)} in ${plural(znodes, 'znode')}`],
  ])
}

/** @param {Child[][]} entries */
function detailList(entries) {
  const rows = entries.map(([name, value]) =>
    element('div', {}, element('dt', {}, name), element('dd', {}, value)),
  )
  return element('dl', { class: 'whole' }, rows)
}

/**
 * @param {NonNullable<Recipe['shards']>} shards
 * @param {number} holding
 */
function shardOwners({ count: all, owners }, holding) {
  const items = owners.map((owner) => {
    const { shards } = owner
    const text =
      shards.length === 0 ? 'no shard' : `${plural(shards.length, 'shard')}: ${ranges(shards)}`
    return element('li', {}, element('p', { class: 'who' }, who(owner)), element('p', {}, text))
  })
  return element(
    'section',
    { class: 'holders whole' },
    heading('Owned', all === undefined ? count(holding) : `${count(holding)} of ${count(all)}`),
    all !== undefined && all > holding && badge('warn', `${count(all - holding)} without an owner`),
    element('ul', {}, items),
  )
}

/**
 * Formats ascending numbers as in "0–3, 7".
 *
 * @param {readonly number[]} numbers
 */
function ranges(numbers) {
  /** @type {{ from: number, to: number }[]} */
  const runs = []
  for (const number of numbers) {
    const last = runs.at(-1)
    if (last?.to === number - 1) last.to = number
    else runs.push({ from: number, to: number })
  }
  return runs.map(({ from, to }) => (from === to ? from : `${from}–${to}`)).join(', ')
}

/**
 * Shows "and N more" below a truncated list. With `path`, the text links to the page of that
 * recipe.
 *
 * @param {number} more
 * @param {string | undefined} path
 */
function rest(more, path) {
  if (more <= 0) return undefined
  const text = `and ${count(more)} more`
  return path === undefined
    ? element('p', { class: 'quiet' }, text)
    : element('a', { href: address('recipes', { path }), 'data-key': `more ${path}` }, text)
}

/**
 * @param {string} text
 * @param {string} number
 */
function heading(text, number) {
  return element('h3', {}, text, ' ', element('b', {}, number))
}

/** @param {string} path */
function nameOf(path) {
  return path.slice(path.lastIndexOf('/') + 1)
}
