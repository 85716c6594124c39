/**
 * The console's view of the ensemble: the role and lag of each member, and the writes per second.
 */
import { read } from './api.js'
import { address, badge, element, empty, processText, table } from './elements.js'
import { measured, sparkline } from './plot.js'
import { count, duration, rate, size, when } from './words.js'

/** @import { Member, Sample, Status } from '../console/page-types.js' */
/** @import { Child } from './elements.js' */
/** @import { Fragment } from './main.js' */

/** The page keeps as many samples for its plots as the server does (history.ts). */
const SAMPLES_MAX = 150
/** The time axis of a plot spans at least this many samples. */
const SPAN_MIN = 30
/** A zxid is `epoch × 2³² + counter`. */
const COUNTERS = 2 ** 32

/** @type {Sample[]} */
const samples = []
const span = () => Math.max(SPAN_MIN, samples.length)
let intervalMs = 0

export const members = {
  title: 'Ensemble',

  load,

  /** @param {Awaited<ReturnType<typeof load>>} report */
  show({ status, members: all, isFromLeader, chosen }) {
    return [tiles(status), memberTable(status, all, chosen), !isFromLeader && hint(status)]
  },
}

/**
 * @param {Fragment} parameters
 * @param {Status} status
 */
async function load({ member }, status) {
  const after = samples.at(-1)?.at
  const [history, report] = await Promise.all([read('api/history', { after }), read('api/members')])
  intervalMs = history.intervalMs
  // Overlapping requests may return the same samples, so only newer samples are added.
  samples.push(...history.samples.filter(({ at }) => at > (samples.at(-1)?.at ?? 0)))
  samples.splice(0, samples.length - SAMPLES_MAX)
  return { status, ...report, chosen: member, latest: samples.at(-1)?.at }
}

/** @param {Status} status */
function tiles(status) {
  const writes = samples.map(({ writesPerSecond }) => writesPerSecond)
  const { leader, epoch, znodes, ephemerals, sessions, bytes } = status
  return element(
    'section',
    { class: 'tiles', 'aria-label': 'Figures' },
    element(
      'div',
      { class: 'tile wide' },
      element('h2', {}, 'Writes a second'),
      element('p', { class: 'figure' }, rate(writes.at(-1))),
      chart(writes),
    ),
    tile('Leader', leader === undefined ? 'none' : `member ${leader}`, `epoch ${count(epoch)}`),
    tile('Znodes', count(znodes), `${count(ephemerals)} ephemeral`),
    tile('Sessions', count(sessions), `${count(status.ownSessions)} of this process`),
    tile('Memory', size(bytes), 'one copy of the state'),
  )
}

/** @param {number[]} writes */
function chart(writes) {
  if (writes.length === 0) return element('p', { class: 'quiet' }, 'The plot begins in a moment.')
  const max = Math.max(...writes)
  return element(
    'div',
    { class: 'chart' },
    sparkline('Writes a second', writes, span()),
    element(
      'p',
      { class: 'quiet axis' },
      element('span', {}, `${duration(span() * intervalMs)} ago`),
      element('span', {}, `at most ${rate(max)}`),
      element('span', {}, 'now'),
    ),
  )
}

/**
 * @param {string} name
 * @param {string} figure
 * @param {string} note
 */
function tile(name, figure, note) {
  return element(
    'div',
    { class: 'tile' },
    element('h2', {}, name),
    element('p', { class: 'figure' }, figure),
    element('p', { class: 'quiet' }, note),
  )
}

/**
 * @param {Status} status
 * @param {readonly Member[]} peers
 * @param {string | undefined} chosen The member that a link has led to.
 */
function memberTable(status, peers, chosen) {
  const heads = ['Member', 'Role', 'Process', 'State', 'Epoch', 'Txns behind', 'Writes a second']
  const rows = peers.map((peer) => {
    /** @param {keyof Sample['members'][string]} name */
    const of = (name) => samples.map(({ members: all }) => all[peer.id]?.[name])
    const epoch = peer.acked === undefined ? undefined : Math.floor(peer.acked / COUNTERS)
    const isOwn = peer.id === status.id
    return [
      element(
        'span',
        { 'aria-current': String(peer.id) === chosen && 'true' },
        element('b', {}, String(peer.id)),
        isOwn ? ' this one' : '',
      ),
      role(peer, status),
      processOf(peer),
      element('div', {}, stateOf(peer, status)),
      count(epoch),
      peer.id === status.leader
        ? '0'
        : measured('Txns behind', of('lagTxns'), span(), peer.lagTxns),
      measured('Writes a second', of('writesPerSecond'), span()),
    ]
  })
  if (rows.length === 0) return empty('This replica has not reported its members yet.')
  return element('section', { class: 'panel' }, table('Members', heads, rows))
}

/**
 * @param {Member} member
 * @param {Status} status
 */
function role({ id, voter }, { leader }) {
  if (id === leader) return element('span', { class: 'badge good' }, 'leader')
  return element('span', { class: 'badge' }, voter ? 'voter' : 'observer')
}

/** @param {Member} member */
function processOf(member) {
  // The process of an adopted member is its adopter's, which has a row of its own.
  const text = member.adopter === undefined ? processText(member) : undefined
  if (member.isMissing && text === undefined) return undefined
  const link = element('a', { href: address('sessions', { member: member.id }) }, 'its sessions')
  return element('div', {}, element('p', {}, text), link)
}

/**
 * @param {Member} member
 * @param {Status} status
 */
function stateOf({ connected, adopter, state, isSilent, isMissing, seenAt }, { established }) {
  /** @type {(kind: string, word: string, ...text: Child[]) => Child} */
  const explained = (kind, word, ...text) => [
    badge(kind, word),
    element('p', { class: 'quiet' }, text),
  ]
  if (isSilent) return explained('bad', 'does not answer', 'Its process is suspended, or hangs.')
  if (isMissing) {
    const seen = seenAt !== undefined && [' It was last seen ', when(seenAt), '.']
    return explained('bad', 'missing', 'Its process has ended, or is cut off.', seen)
  }
  if (adopter !== undefined)
    return explained(
      'warn',
      'process has ended',
      `Member ${adopter} runs its replica and its vote.`,
    )
  if (connected === undefined) return 'has a session'
  if (!established) return badge('warn', 'waits for a leader')
  if (!connected) return explained('bad', 'not connected', 'Its process runs, but has no leader.')
  if (state === 'synchronizing') return element('span', { class: 'badge warn' }, 'catching up')
  return state === 'upToDate' ? 'up to date' : 'connected'
}

/** @param {Status} status */
function hint({ leader }) {
  if (leader === undefined) return undefined
  const text = `Only the leader knows the links and the lag of all members: see a console on the machine of member ${leader}.`
  return element('p', { class: 'quiet' }, text)
}
