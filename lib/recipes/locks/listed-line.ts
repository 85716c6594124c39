/**
 * The contenders of one queue as a client sees them. It stands for line.ts, which would get an event for each contender.
 *
 * All waiting calls of the session share one line. It lists the contenders, and watches only the session's own znodes
 * and those that block the first of them. So a release wakes the process whose turn has come, and not the others.
 *
 * A listing that has a contender also has all that are before it. These can only leave. So an old listing can make a
 * contender wait too long, but never gives it the turn too early.
 */
import { codeOf } from '../../core/base/kind.js'
import { nameOf } from '../../core/protocol/path.js'
import { microtask } from '../../app/api/microtask.js'
import { contendersAmong } from '../common/contenders.js'
import type { Contender } from '../common/contenders.js'
import { initQueueData } from '../common/entry.js'
import type { Entry } from '../common/entry.js'
import { PerPath } from '../common/per-path.js'
import type { Stat, WatchEvent } from '../common/persistent-watch.js'
import { ReadWatches } from './read-watches.js'
import type { Outlook, TurnRules, TurnState } from './turn-rules.js'

/** A contender that more znodes block, as in a large semaphore, watches the queue instead. */
const BLOCKERS_MAX = 128

interface Listing {
  /** `undefined` if the queue is missing or the read has failed. */
  readonly stat?: Stat
  /** In their order. Events remove those that have left. */
  readonly contenders: Contender[]
  readonly data?: string | undefined
  readonly error?: unknown
}

const lines = new PerPath<ListedLine>()

export class ListedLine {
  /** Only the fields that are equal for all calls with its rule may be used. */
  readonly #queue: TurnRules
  readonly #watches: ReadWatches
  readonly #forget: () => void
  #users = 0
  #listing: Listing = { contenders: [] }
  #present = new Set<string>()
  /** The names of the contenders that have their turn. */
  #admitted = new Set<string>()
  /** The listing shows the session's creates up to this zxid. */
  #listedZxid = 0
  /** The czxid of the latest entry that a call has asked about. */
  #enteredZxid = 0
  #reading: Promise<void> | undefined
  #nextReading: Promise<void> | undefined
  readonly #wakers = new Map<string, () => void>()
  /** The paths of the own contenders that have begun or ended their wait since `#watch` has run. */
  readonly #changed = new Set<string>()
  /** The watched paths that block the first waiting call. */
  #blockers = new Set<string>()
  #isWatchDue = false

  private constructor(queue: TurnRules) {
    this.#queue = queue
    this.#watches = new ReadWatches(queue.session, (event) => this.#onEvent(event))
    this.#forget = lines.set(queue.session, queue.path, this, kindOf(queue))
  }

  static outlook(queue: TurnRules): Outlook {
    const { session, path, label } = queue
    const line = lines.get(session, path, kindOf(queue)) ?? new ListedLine(queue)
    line.#users += 1
    return {
      onEnter: () => void (line.#reading ?? line.#read()),
      look: (entry) => (entry === undefined ? line.#read() : line.#show(entry)),
      turnOf: (entry) => line.#turnOf(entry),
      onTurn: (entry, wake) => line.#onTurn(entry, wake),
      isTaken: () => line.#isTaken(label),
      end: () => line.#release(),
    }
  }

  #release(): void {
    this.#users -= 1
    if (this.#users > 0) return
    this.#forget()
    this.#watches.clear()
  }

  #turnOf({ name, czxid, sequence }: Entry): TurnState {
    const { session, check } = this.#queue
    const { stat, data, error } = this.#listing
    this.#enteredZxid = Math.max(this.#enteredZxid, czxid)
    if (session.endReason !== undefined) throw session.endReason
    if (czxid > this.#listedZxid) return sequence === 0 && check === undefined ? 'turn' : 'wait'
    if (error !== undefined) throw error
    // In a queue that was created again, a later call of the session can have the same name.
    if (stat === undefined || stat.czxid > czxid || !this.#present.has(name)) return 'gone'
    check?.(data ?? '')
    return this.#admitted.has(name) ? 'turn' : 'wait'
  }

  #isTaken(label: string): boolean {
    const { rule, queueData } = this.#queue
    const { contenders, data } = this.#listing
    const latest = contenders.at(-1)
    // If the data differs, the caller enters and gets the error of `check`.
    if (latest === undefined || data !== queueData) return false
    const newcomer = { path: '', name: '', label, sequence: latest.sequence + 1 }
    const count = this.#admitted.size
    return count < contenders.length || !rule.admits(newcomer, count, latest)
  }

  #onTurn(entry: Entry, wake: () => void): () => void {
    const note = (): void => {
      this.#changed.add(entry.path)
      this.#watchSoon()
    }
    this.#wakers.set(entry.name, wake)
    note()
    return () => {
      if (this.#wakers.get(entry.name) === wake) this.#wakers.delete(entry.name)
      note()
    }
  }

  /** Resolves when `turnOf` knows the answer for the entry. */
  async #show(entry: Entry): Promise<void> {
    while (this.#turnOf(entry) === 'wait' && entry.czxid > this.#listedZxid)
      await (this.#reading ?? this.#read())
  }

  /** Resolves when the line has a listing that was requested after this call. Never rejects. */
  #read(): Promise<void> {
    if (this.#reading !== undefined) {
      return (this.#nextReading ??= this.#reading.then(() => {
        this.#nextReading = undefined
        return this.#reading ?? this.#read()
      }))
    }
    const entered = this.#enteredZxid
    return (this.#reading = list(this.#queue).then((listing) => {
      this.#reading = undefined
      this.#listing = listing
      this.#listedZxid = Math.max(entered, listing.stat?.pzxid ?? 0)
      this.#present = new Set(listing.contenders.map(({ name }) => name))
      this.#admit()
      this.#wake([...this.#wakers.keys()])
    }))
  }

  #onEvent({ type, path }: WatchEvent): void {
    const name = nameOf(path)
    const { contenders } = this.#listing
    const waiting = this.#wakers.size
    if (type === 'NodeDeleted' && this.#queue.rule.hasDowngrade !== true) {
      if (this.#present.delete(name)) contenders.splice(contenders.findIndex(isNamed(name)), 1)
      this.#admit()
      this.#wake([name, ...this.#admitted])
    }
    if (this.#wakers.has(name)) this.#changed.add(path)
    // Contenders that nobody here watches may have left too.
    if (waiting > 0 && this.#wakers.size === waiting) void this.#read()
  }

  #admit(): void {
    const admitted = new Set<string>()
    let latest: Contender | undefined
    for (const next of this.#listing.contenders) {
      if (latest !== undefined && !this.#queue.rule.admits(next, admitted.size, latest)) break
      admitted.add(next.name)
      latest = next
    }
    this.#admitted = admitted
  }

  #wake(names: readonly string[]): void {
    for (const name of names) this.#wakers.get(name)?.()
    this.#watchSoon()
  }

  #watchSoon(): void {
    if (this.#isWatchDue) return
    this.#isWatchDue = true
    microtask(() => {
      this.#isWatchDue = false
      if (this.#users === 0 || this.#reading !== undefined) return
      if (this.#wakers.size > 0 && this.#enteredZxid > this.#listedZxid) void this.#read()
      else this.#watch()
    })
  }

  /** Turns come in the order of the queue, so no other call can proceed before the first waiting one. */
  #watch(): void {
    const { rule, path: queue } = this.#queue
    const { contenders } = this.#listing
    const isWaiting = (name: string): boolean => this.#wakers.has(name)
    const at = contenders.findIndex(({ name }) => isWaiting(name) && !this.#admitted.has(name))
    const blockers = at < 0 ? [] : rule.blockers(contenders.slice(0, at), contenders[at]!)
    const before = this.#blockers
    this.#blockers = new Set(blockers.length > BLOCKERS_MAX ? [queue] : blockers.map(pathOf))
    for (const path of [...before, ...this.#blockers, ...this.#changed]) {
      if (!this.#blockers.has(path) && !isWaiting(nameOf(path))) this.#watches.delete(path)
      else if (path === queue) this.#watchQueue()
      else this.#watchContender(path)
    }
    this.#changed.clear()
  }

  #watchContender(path: string): void {
    if (this.#watches.has(path)) return
    this.#watches
      .set(path, (session, options) => session.getData(path, options))
      .catch((error: unknown) => {
        if (this.#users === 0) return
        // An ACL can hide a contender of another library. The queue's watch reports it all the same.
        if (codeOf(error) === 'NO_AUTH') this.#watchQueue()
        else this.#onRefusal(error)
      })
  }

  #watchQueue(): void {
    const { path } = this.#queue
    if (this.#watches.has(path)) return
    this.#watches
      .set(path, (session, options) => session.getChildren(path, options))
      .then(
        ({ stat }) => (stat.pzxid === this.#listing.stat?.pzxid ? undefined : this.#read()),
        (error: unknown) => this.#onRefusal(error),
      )
  }

  #onRefusal(error: unknown): void {
    if (this.#users === 0) return
    if (codeOf(error) === 'NO_NODE' || codeOf(error) === 'CONNECTION_LOSS') return void this.#read()
    // Without its watch a call would wait for ever.
    this.#listing = { contenders: [], error }
    this.#wake([...this.#wakers.keys()])
  }
}

/** Never rejects. */
async function list({ session, path, rule, queueData }: TurnRules): Promise<Listing> {
  const { patient } = session
  for (let mayWrite = true; ;) {
    try {
      const [{ children, stat }, own] = await Promise.all([
        patient.getChildren(path),
        queueData === undefined ? undefined : patient.getData(path, { encoding: 'utf8' }),
      ])
      if (own !== undefined && own.stat.czxid !== stat.czxid) continue
      if (own?.data !== '' || !mayWrite)
        return { stat, contenders: contendersAmong(path, children, rule.labels), data: own?.data }
      mayWrite = false
      await initQueueData(session, path, queueData!, own.stat)
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') return { contenders: [] }
      if (codeOf(error) !== 'CONNECTION_LOSS' || session.endReason !== undefined)
        return { contenders: [], error }
    }
  }
}

/** Namespaces do not share a line, because it keeps the paths of one. */
function kindOf({ rule, path }: TurnRules): string {
  return `${rule.name} ${path} `
}

function isNamed(name: string): (contender: Contender) => boolean {
  return (contender) => contender.name === name
}

function pathOf({ path }: Contender): string {
  return path
}
