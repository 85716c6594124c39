/** A session with scripted replies, for races and faults that an ensemble seldom produces. */
import { EventEmitter } from 'node:events'
import { op } from '../../../lib/app/api/op.js'
import type { Op } from '../../../lib/app/api/op.js'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import { Context } from '../../../lib/app/session/state/context.js'
import { HeldDeliveries } from '../../../lib/app/session/state/held-deliveries.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import { PROTOCOL_VERSION } from '../../../lib/core/protocol/member.js'
import { nameOf, parentOf } from '../../../lib/core/protocol/path.js'
import type { Stat } from '../../../lib/recipes/common/persistent-watch.js'
import { VirtualClock } from '../session/virtual-clock.js'
import { Jobs } from '../../../lib/app/session/lifecycle/jobs.js'

export function statOf(fields: Partial<Stat> = {}): Stat {
  const zxids = { czxid: 1, mzxid: 1, pzxid: 1, ctime: 0, mtime: 0 }
  const versions = { version: 0, cversion: 0, aversion: 0 }
  return { ...zxids, ...versions, ephemeralOwner: 0, dataLength: 0, numChildren: 0, ...fields }
}

export function failure(code: string, fields: object = {}): Error {
  return Object.assign(new Error(code), { code, ...fields })
}

/** Resolves when all promise callbacks have run. */
export function tick(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** Resolves with the result of a promise, or with the code of its error. */
export function outcomeOf(promise: Promise<unknown>): Promise<unknown> {
  return promise.catch((error: unknown) => codeOf(error) ?? error)
}

/** Such as `create /a x ephemeral ttl=5` or `delete /a v3`. */
export function opText(one: Op): string {
  const data = 'data' in one && one.data ? [String(one.data)] : []
  const version = 'version' in one && one.version !== -1 ? [`v${one.version}`] : []
  const options = Object.entries((one.kind === 'create' && one.options) || {})
    .filter(([name, value]) => value && name !== 'stat' && name !== 'signal')
    .map(([name, value]) => (typeof value === 'number' ? `${name}=${value}` : name))
  return [one.kind, one.path, ...data, ...version, ...options].join(' ')
}

export class ScriptedSession extends EventEmitter {
  readonly session: Coordinator = this as unknown as Coordinator
  readonly patient: Coordinator = this.session
  readonly whole: Coordinator = this.session
  readonly current: Coordinator = this.session
  readonly id = 7
  readonly clock = new VirtualClock()
  readonly context = new Context()
  readonly jobs = new Jobs()
  hasWholeTree = false
  isZooKeeper = false
  resumes = false
  state = 'connected'
  endReason: Error | undefined
  /** The number of watches from `follow`. */
  watches = 0
  /** The local state. */
  readonly znodes = new Map<string, { data: string; stat: Stat }>()
  readonly #requests: string[] = []
  readonly #replies: unknown[]
  #ids = 0

  readonly origin = {
    context: new Context(),
    requestBytesMax: 2 ** 20,
    isZooKeeper: () => this.isZooKeeper,
  }
  readonly scope = {
    prefix: '',
    state: { deliveries: new HeldDeliveries() },
    pending: 0,
    wasBlocked: false,
    toTreePath: (path: string): string => this.scope.prefix + path,
    held: {
      overtake: (run: () => unknown) => run(),
      collect: (run: () => void) => queueMicrotask(run),
      submitCollected: () => undefined,
    },
  }
  readonly access = {
    isAnswerLost: (error: unknown) => codeOf(error) === 'OUTCOME_UNKNOWN',
    fetchStat: async (path: string) => this.local.existsSync(path),
    fetchChildren: async (path: string) => this.local.getChildrenSync(path).children,
    fetchTexts: async (paths: string[]) => paths.map((path) => this.znodes.get(path)),
  }
  readonly local = {
    existsSync: (path: string) => this.znodes.get(path)?.stat ?? null,
    getDataSync: (path: string) => this.znodes.get(path),
    getChildrenSync: (path: string) => ({
      children: [...this.znodes.keys()]
        .filter((one) => parentOf(one) === path)
        .map((one) => nameOf(one)),
    }),
  }

  /** @param replies For the requests in their order. An error rejects. Later requests get `[]`. */
  constructor(...replies: unknown[]) {
    super()
    this.#replies = replies
    Reflect.set(this, Symbol.for(`vivarium.Coordinator.${PROTOCOL_VERSION}`), true)
  }

  reply(...replies: unknown[]): void {
    this.#replies.push(...replies)
  }

  put(path: string, stat: Partial<Stat> = {}, data = ''): this {
    this.znodes.set(path, { data, stat: statOf({ dataLength: data.length, ...stat }) })
    return this
  }

  /** Returns the requests since the last call. */
  sent(): string[] {
    return this.#requests.splice(0)
  }

  async advance(ms: number): Promise<void> {
    await tick()
    this.clock.advance(ms)
    await tick()
  }

  follow(): () => void {
    this.watches += 1
    return () => void (this.watches -= 1)
  }

  readonly mirror = (): object => ({ release: () => undefined })
  readonly uniqueId = (): number[] => [this.id, (this.#ids += 1)]
  readonly multi = (ops: Op[]): Promise<unknown> => this.#send(ops.map(opText).join(', '))
  readonly create = (...args: Parameters<typeof op.create>): Promise<unknown> =>
    this.multi([op.create(...args)])
  readonly setData = (...args: Parameters<typeof op.setData>): Promise<unknown> =>
    this.multi([op.setData(...args)])
  readonly delete = (...args: Parameters<typeof op.delete>): Promise<unknown> =>
    this.multi([op.delete(...args)])
  readonly sync = this.#request('sync')
  readonly exists = this.#request('exists')
  readonly getData = this.#request('getData')
  readonly getACL = this.#request('getACL')
  readonly getChildren = this.#request('getChildren')
  readonly removeWatches = this.#request('removeWatches')

  #request(name: string): (path?: string) => Promise<unknown> {
    return (path = '/') => this.#send(`${name} ${path}`)
  }

  async #send(request: string): Promise<unknown> {
    if (this.#requests.push(request) > 1000) throw new Error('the recipe retries without end')
    const reply = this.#replies.length > 0 ? this.#replies.shift() : []
    if (reply instanceof Error) throw reply
    return reply
  }
}
