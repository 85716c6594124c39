/**
 * Records the events of a run. All of them go into a hash, which must be the same for two runs with
 * the same seed. They can also be kept as text, one line per event, in ZooKeeper's terms: time,
 * process@epoch and role, from→to, and the event.
 */
import { formatZxid } from '../core/protocol/zxid.js'
import type { Request } from '../core/protocol/request.js'
import type { Write } from '../core/replica/effect.js'
import type { Input } from '../core/replica/input.js'
import type { Message, SessionReport } from '../core/replica/message.js'
import type { ViewInput, ViewOutput } from '../core/replica/view-message.js'
import type { Txn } from '../core/tree/txn.js'
import type { Entry } from '../core/zab/entry.js'

export class Trace {
  readonly lines: string[] = []
  readonly #isKept: boolean
  readonly #print: ((line: string) => void) | undefined
  #hash = 0x811c_9dc5

  /**
   * @param print Called with each new line. Without `print` and `isKept`, the trace only computes
   *   its hash.
   */
  constructor(isKept = false, print?: (line: string) => void) {
    this.#isKept = isKept
    this.#print = print
  }

  get hash(): string {
    return this.#hash.toString(16).padStart(8, '0')
  }

  add(now: number, kind: string, values: readonly number[], line: () => string): void {
    this.#mix(now)
    for (let index = 0; index < kind.length; index += 1) this.#mix(kind.charCodeAt(index))
    for (const value of values) this.#mix(value)
    if (!this.#isKept && this.#print === undefined) return
    const text = `${(now / 1000).toFixed(4).padStart(9)}  ${line()}`
    if (this.#isKept) this.lines.push(text)
    this.#print?.(text)
  }

  #mix(value: number): void {
    const low = Math.trunc(value * 1024)
    this.#hash = Math.imul(this.#hash ^ (low >>> 0), 0x0100_0193)
    this.#hash = Math.imul(this.#hash ^ (Math.floor(low / 2 ** 32) >>> 0), 0x0100_0193) >>> 0
  }
}

/** Formats one line: the actor and its action, in aligned columns. */
export function line(who: string, what: string): string {
  return `${who.padEnd(15)}  ${what}`
}

/**
 * Formats one direction of a link as `from→to#link`. The number is needed: two replicas may briefly
 * have two links.
 */
export function arrow(from: number, to: number | undefined, link: number): string {
  return `${from}→${to ?? '?'}#${link}`
}

/** A short text for one message, with ZooKeeper's name if it has one. */
export function describeMessage(message: Message): string {
  switch (message.kind) {
    case 'notification': {
      const { state, round, vote, voter, established } = message
      const candidate = `for ${vote.leader} (epoch ${vote.epoch}, ${formatZxid(vote.zxid)})`
      const marks = `${voter ? '' : ' without a vote'}${established ? ', established' : ''}`
      return `VOTE ${state.toUpperCase()} round ${round} ${candidate}${marks}`
    }
    case 'followerInfo': {
      const { acceptedEpoch, voter, empty } = message
      return `FOLLOWERINFO accepted ${acceptedEpoch}${voter ? '' : ' without a vote'}${empty ? ' empty' : ''}`
    }
    case 'leaderInfo':
      return `LEADERINFO epoch ${message.epoch}`
    case 'ackEpoch': {
      const { epoch, fresh, currentEpoch, lastZxid, voter, empty } = message
      const marks = `${fresh ? '' : ' (not fresh)'}${voter ? '' : ' without a vote'}${empty ? ' empty' : ''}`
      return `ACKEPOCH ${epoch} current ${currentEpoch} last ${formatZxid(lastZxid)}${marks}`
    }
    case 'diff':
      return `DIFF from ${formatZxid(message.from)}`
    case 'snap':
      return `SNAP from ${formatZxid(message.start)}`
    case 'newLeader':
      return `NEWLEADER ${message.epoch} last ${formatZxid(message.lastZxid)}${message.bootstrap ? ' (bootstrap)' : ''}`
    case 'ackNewLeader':
      return `ACK of NEWLEADER ${message.epoch}, stored up to ${formatZxid(message.lastZxid)}`
    case 'upToDate':
      return `UPTODATE ${message.epoch}, decided up to ${formatZxid(message.committed)}`
    case 'proposal':
      return `PROPOSAL ${describeEntries(message.entries)}`
    case 'ack':
      return `ACK ${formatZxid(message.zxid)}`
    case 'commit':
      return `COMMIT ${formatZxid(message.zxid)}`
    case 'commitIfDurable':
      return `COMMITIFDURABLE ${formatZxid(message.zxid)}`
    case 'ping':
      return `PING ${message.number}`
    case 'pong':
      return `PING ${message.number} answered`
    case 'directLink':
      return `DIRECTLINK ${message.id ?? 'none'}`
    case 'standing':
      return `STANDING${message.isLeaving ? ' leaving' : ''}`
    case 'verdict':
      return `VERDICT${message.isSettled ? ' settled' : ''}${message.isReleased ? ' released' : ''}`
    default:
      return describeReplicaMessage(message)
  }
}

type ReplicaMessage = Extract<
  Message,
  {
    kind:
      | 'forward'
      | 'report'
      | 'lease'
      | 'snapNodes'
      | 'snapAck'
      | 'snapEnd'
      | 'divergence'
      | 'oldCopy'
      | 'watching'
      | 'sync'
      | 'synced'
  }
>

function describeReplicaMessage(message: ReplicaMessage): string {
  switch (message.kind) {
    case 'forward':
      return `REQUEST ${describeRequests(message.requests)}`
    case 'report':
      return `HEARTBEATS ${describeSessions(message.sessions)}`
    case 'lease':
      return `LEASES ${describeSessions(message.sessions)}`
    case 'snapNodes': {
      const { slice, nodes, sessions } = message
      return `SNAP slice ${slice}: ${nodes.length} znodes, ${sessions.length} sessions`
    }
    case 'snapAck':
      return `SNAP slice ${message.slice} stored`
    case 'snapEnd':
      return `SNAP end ${formatZxid(message.tail.start)}..${formatZxid(message.tail.end)}`
    case 'divergence':
      return `DIVERGED at ${formatZxid(message.zxid)}`
    case 'oldCopy':
      return `OLDCOPY the newest opening is ${message.newest.incarnation}`
    case 'watching':
      return `WATCHING ${message.added.length} more keys, ${message.removed.length} fewer`
    case 'sync':
      return `SYNC ${message.number}`
    case 'synced':
      return `SYNCED ${message.number} at ${formatZxid(message.zxid)}`
  }
}

/** @param peerOf  Returns the peer of a link. */
export function describeInput(
  self: number,
  input: Input,
  peerOf: (link: number) => number | undefined,
): string {
  switch (input.kind) {
    case 'message': {
      const peer = peerOf(input.link)
      return `${peer ?? '?'}→${self}#${input.link} ${describeMessage(input.message)}`
    }
    case 'linkUp':
      return `link #${input.link} to ${input.member.replicaId} is up`
    case 'linkDown':
      return `link #${input.link} to ${peerOf(input.link) ?? '?'} is down`
    case 'persisted':
      return `disk: write ${input.ticket} is done`
    case 'diskSlow':
      return `disk: slow, ${input.writeMs.toFixed(0)} ms, blocked for ${input.blockedMs.toFixed(0)}`
    case 'start': {
      const { incarnation, meta, base, entries, snapshot, damage } = input.recovered
      const log = `log ${formatZxid(base)}..${formatZxid(entries.at(-1)?.zxid ?? base)}`
      const epochs = `epochs ${meta.acceptedEpoch} accepted, ${meta.currentEpoch} current`
      const end = snapshot === undefined ? '' : `, snapshot ${formatZxid(snapshot.tail.end)}`
      const marks = `${meta.voter ? '' : ', without a vote'}${damage === undefined ? '' : `, damaged: ${damage}`}`
      return `start: incarnation ${incarnation}, ${epochs}, ${log}${end}${marks}`
    }
    case 'timeout':
      return 'timeout'
    case 'view':
      return `view ${input.view} asks: ${describeOutput(input.output)}`
    case 'directBatch': {
      const { position, requests, round } = input.batch
      const sync = round === undefined ? '' : `, sync round ${round}`
      return `direct link ${input.id} at ${formatZxid(position)} asks: ${describeRequests(requests)}${sync}`
    }
    case 'directJournal':
      return `view ${input.view} has sent ${input.requests.length} requests and got ${input.entries.length} txns directly`
    case 'processGone':
      return `process of ${input.replica} is gone`
    default:
      return JSON.stringify(input)
  }
}

/** The writes of one transaction. */
export function describeWrites(ticket: number, writes: readonly Write[]): string {
  return `disk: write ${ticket}: ${writes.map(describeWrite).join(', ')}`
}

function describeWrite(write: Write): string {
  switch (write.kind) {
    case 'meta': {
      const { acceptedEpoch, currentEpoch, voter } = write.meta
      return `epochs ${acceptedEpoch} accepted, ${currentEpoch} current${voter ? '' : ', no vote'}`
    }
    case 'append':
      return `append ${describeEntries(write.entries)}`
    case 'truncate':
      return `truncate after ${formatZxid(write.after)}`
    case 'resetLog':
      return `a new log from ${formatZxid(write.base)}`
    case 'trim':
      return `trim up to ${formatZxid(write.upTo)}`
    case 'snapshotNodes':
      return `snapshot ${write.snapshot}: ${write.nodes.length} znodes`
    case 'snapshotComplete':
      return `snapshot ${write.snapshot} complete, ${formatZxid(write.tail.start)}..${formatZxid(write.tail.end)}`
    case 'snapshotAbort':
      return `snapshot ${write.snapshot} void`
  }
}

export function describeViewInput(input: ViewInput): string {
  switch (input.kind) {
    case 'txns':
      return `${input.isDirect ? 'direct ' : ''}txns ${describeEntries(input.entries)}`
    case 'snapshotBegin':
      return 'a snapshot begins'
    case 'snapshotNodes':
      return `a snapshot's ${input.nodes.length} znodes`
    case 'snapshotTxns':
      return `a snapshot's ${input.entries.length} txns`
    case 'snapshotEnd':
      return `a snapshot ends ${formatZxid(input.tail.start)}..${formatZxid(input.tail.end)}`
    case 'lease':
      return `leases ${describeSessions(input.sessions)}`
    case 'status':
      return `status ${input.status.role}, leader ${input.status.leader ?? 'none'}`
    case 'divergence':
      return `the replica diverged at ${formatZxid(input.zxid)}`
    default:
      return JSON.stringify(input)
  }
}

function describeOutput(output: ViewOutput): string {
  switch (output.kind) {
    case 'requests':
      return describeRequests(output.requests)
    case 'sync':
      return `for the zxid of round ${output.round}`
    case 'heartbeat':
      return `heartbeat ${output.heartbeat} of ${output.sessions.map(formatZxid).join(' ')}`
    case 'credit':
      return `nothing; has applied ${formatZxid(output.lastZxid)}`
    case 'diverged':
      return `for a snapshot: diverged at ${formatZxid(output.zxid)}`
    case 'watching':
      return `for the txns of ${output.added.length} more keys, ${output.removed.length} fewer`
    case 'trace':
      return `for traces of ${output.on.join(', ')}`
    case 'directLink':
      return `to name direct link ${output.id}`
    case 'sentDirectly':
      return `to count ${output.requests} requests`
  }
}

function describeRequests(requests: readonly Request[]): string {
  return requests
    .map((request) => {
      if (request.kind === 'createSession') return `open #${request.origin.number}`
      const { body, cxid, session } = request
      return `${body.kind}${'path' in body ? ` ${body.path}` : ''} (${formatZxid(session)} cxid ${cxid})`
    })
    .join(', ')
}

function describeEntries(entries: readonly Entry<Txn>[]): string {
  return entries.map(({ zxid, txn }) => `${formatZxid(zxid)} ${txn.body.kind}`).join(', ')
}

function describeSessions(sessions: SessionReport): string {
  return sessions.map(([session, heartbeat]) => `${formatZxid(session)}/${heartbeat}`).join(' ')
}
