/**
 * Looks up the host names of members and servers, without starving the application's own DNS
 * lookups.
 *
 * By default Node runs two lookups at a time in the whole process, and none can be cancelled. If a
 * name server is silent, a lookup takes 10 s or more, which is longer than an attempt to connect.
 * So in each thread:
 *
 * - all attempts share the pending lookup of a name;
 * - names that have proved slow are looked up one at a time. Other names never wait for them.
 *
 * No result is cached, because a member may come back at another address.
 */
import dns from 'node:dns'
import type { LookupAddress, LookupOptions } from 'node:dns'
import { performance } from '../time/real-time.js'

export interface LookupCaller {
  /**
   * True while the caller still wants the result. A queued lookup starts only if this is true for
   * one of its callers.
   */
  isWaiting(): boolean
  /** Gets the result of `dns.lookup`. It need not be called once `isWaiting` is false. */
  done(error: Error | null, found: string | LookupAddress[], family?: number): void
}

interface Lookup {
  readonly host: string
  readonly options: LookupOptions
  callers: LookupCaller[]
}

const SLOW_MS = 1000
/** Limits the memory for names that are no longer used. */
const SLOW_NAMES_MAX = 1000

/** The lookups that are running or queued, by their name and options. */
const pending = new Map<string, Lookup>()
/** The queue of the lookups of slow names, as keys of `pending`. Only the first one is running. */
const slowQueue: string[] = []
/**
 * The names whose last lookup took long. One late success leaves a name only `suspected`, because
 * that lookup may have waited in Node behind those of other names.
 */
const slowNames = new Map<string, 'suspected' | 'proved'>()

export function lookUp(host: string, options: LookupOptions, caller: LookupCaller): void {
  const key = JSON.stringify([host, options])
  const known = pending.get(key)
  if (known !== undefined) {
    known.callers = [...known.callers.filter((each) => each.isWaiting()), caller]
    return
  }
  pending.set(key, { host, options, callers: [caller] })
  if (slowNames.get(host) !== 'proved' || slowQueue.push(key) === 1) begin(key)
}

function begin(key: string): void {
  const lookup = pending.get(key)!
  const startMs = performance.now()
  const end: LookupCaller['done'] = (error, found, family) => {
    pending.delete(key)
    recordDuration(lookup.host, performance.now() - startMs, Boolean(error))
    if (slowQueue[0] === key) startNextSlow()
    for (const caller of lookup.callers) caller.done(error, found, family)
  }
  try {
    dns.lookup(lookup.host, lookup.options, end)
  } catch (error) {
    process.nextTick(end, error, [])
  }
}

function recordDuration(host: string, tookMs: number, hasFailed: boolean): void {
  const wasSlow = slowNames.delete(host)
  if (tookMs < SLOW_MS) return
  slowNames.set(host, hasFailed || wasSlow ? 'proved' : 'suspected')
  const [oldest = host] = slowNames.keys()
  if (slowNames.size > SLOW_NAMES_MAX) slowNames.delete(oldest)
}

function startNextSlow(): void {
  slowQueue.shift()
  for (let key = slowQueue[0]; key !== undefined; key = slowQueue[0]) {
    if (pending.get(key)!.callers.some((caller) => caller.isWaiting())) return begin(key)
    pending.delete(key)
    slowQueue.shift()
  }
}
