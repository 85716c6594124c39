/**
 * Counts the work that all simulated processes do during a call. Only one count can run at a time.
 */
import { Namespace } from '../../../lib/app/session/calls/namespace.js'
import { Session } from '../../../lib/app/session/session.js'
import { CopyReads } from '../../../lib/client/copy/copy-reads.js'
import type { RequestBody } from '../../../lib/core/protocol/request.js'
import { Replica } from '../../../lib/core/replica/replica.js'
import { payloadBytes } from '../../../lib/core/tree/size.js'
import { Znode } from '../../../lib/core/tree/znode.js'
import type { ClientMachine } from '../../simulation/clients/client-machine.js'

export interface Cost {
  /** Reads of a replica's tree or of a client's copy, and the names that they list. */
  reads: number
  /**
   * Entries of a `Map` or a `Set` that were visited outside the core. This shows a scan of an index
   * in memory.
   */
  steps: number
  /** The writes of all sessions, and the messages that the client sends. */
  requests: number
  /** The size of those requests, and of the answers to the client. */
  bytes: number
  /** The size of the largest request or answer. */
  largest: number
}

type Method = (...args: unknown[]) => unknown

const SYNC_READS = ['existsSync', 'getDataSync', 'getChildrenSync']
const READS = ['exists', 'getData', 'getChildren', 'getACL', 'multiRead']

export async function costOf(machine: ClientMachine, run: () => Promise<unknown>): Promise<Cost> {
  const cost: Cost = { reads: 0, steps: 0, requests: 0, bytes: 0, largest: 0 }
  const originals: [object, string, Method][] = []
  const observe = (
    owner: object,
    name: string,
    see: (result: unknown, first: never) => void,
  ): void => {
    const original: Method = Reflect.get(owner, name)
    originals.push([owner, name, original])
    Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
      const result = original.apply(this, args)
      see.call(this, result, args[0] as never)
      return result
    })
  }
  const countRead = (result: unknown): void => {
    if (result instanceof Promise) result.then(countRead, () => (cost.reads += 1))
    else if (Array.isArray(result)) result.forEach(countRead)
    else cost.reads += 1 + ((result as { children?: string[] } | null)?.children?.length ?? 0)
  }
  const countMessage = (bytes: number, isRequest: boolean): void => {
    cost.requests += Number(isRequest)
    cost.bytes += bytes
    cost.largest = Math.max(cost.largest, bytes)
  }

  for (const name of SYNC_READS) observe(CopyReads.prototype, name, countRead)
  for (const name of [...SYNC_READS, ...READS]) observe(Session.prototype, name, countRead)
  observe(Znode.prototype, 'childPaths', (paths) => (cost.reads += (paths as string[]).length))
  observe(Namespace.prototype, 'submit', (_, body: RequestBody) => {
    countMessage(body.kind === 'sync' ? 0 : payloadBytes(body), true)
  })
  for (const collection of [new Map(), new Set()]) {
    observe(Object.getPrototypeOf(collection.keys()), 'next', () => (cost.steps += 1))
    observe(Object.getPrototypeOf(collection), 'forEach', function (this: Set<unknown>) {
      cost.steps += this.size
    })
  }
  // A replica writes snapshots in the background, which would count against whichever call runs
  // then.
  const { step } = Replica.prototype as { step: Method }
  originals.push([Replica.prototype, 'step', step])
  Replica.prototype.step = function (...args) {
    const { reads, steps } = cost
    const effects = Reflect.apply(step, this, args)
    Object.assign(cost, { reads, steps })
    return effects as ReturnType<Replica['step']>
  }
  // A message begins with its length, and may go on in the next chunk.
  const rest = { up: 0, down: 0 }
  machine.onWrite = (direction, chunk) => {
    const view = new DataView(chunk.buffer, chunk.byteOffset, chunk.length)
    let at = rest[direction]
    for (; at < chunk.length; at += 4 + view.getInt32(at))
      countMessage(view.getInt32(at), direction === 'up')
    rest[direction] = at - chunk.length
  }
  try {
    await run()
    return { ...cost }
  } finally {
    machine.onWrite = undefined
    for (const [owner, name, original] of originals) Reflect.set(owner, name, original)
  }
}
