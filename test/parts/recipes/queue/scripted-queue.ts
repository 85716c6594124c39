/** Adds to `ScriptedSession` the reads and events that a client needs for the queue `/q`. */
import type { ExecutionContext } from 'ava'
import { Deferred } from '../../../../lib/app/api/deferred.js'
import type { Op } from '../../../../lib/app/api/op.js'
import { parentOf } from '../../../../lib/core/protocol/path.js'
import type { Stat, WatchCallbacks } from '../../../../lib/recipes/common/persistent-watch.js'
import { indexOf } from '../../../../lib/recipes/old-queue/index/queue-index.js'
import type { QueueIndex } from '../../../../lib/recipes/old-queue/index/queue-index.js'
import { ScriptedSession, statOf, tick } from '../scripted-session.js'

/** Tests write `#1` for the item `item-0100-0000000001`, and `#id=a,1` if it has an id. */
export function long(name: string): string {
  return name.replace(/#(.*?)(\d)(?=@|$)/, 'item-0100-$1000000000$2')
}

export function short(text: string): string {
  return text.replaceAll('item-0100-', '#').replaceAll(/\/q\/|0{9}(?=\d(?!\d))/g, '')
}

export class ScriptedQueue extends ScriptedSession {
  alive = true
  /** How far the leader's clock is ahead. */
  skewMs = 0
  readonly reads: string[] = []
  /** Can delay or fail a read of a stat. */
  onRead: ((path: string) => unknown) | undefined
  readonly running: Set<{ onClose?: () => void }> = new Set()

  /** A write without a scripted reply succeeds with zxid 9, but changes no znode. */
  constructor(...paths: string[]) {
    super()
    const send = this.multi
    const multi = async (ops: Op[]): Promise<{ path: string }[]> => {
      await send(ops)
      const time = this.clock.wall() + this.skewMs
      return ops.map((one) => ({ ...one, stat: statOf({ czxid: 9, ctime: time, mtime: time }) }))
    }
    const fetchStat = async (path: string): Promise<Stat | null> => {
      this.reads.push(short(path))
      const stat = this.local.existsSync(path)
      await this.onRead?.(short(path))
      return stat
    }
    const fetchZnode = async (path: string): Promise<unknown> => this.znodes.get(path)
    const { create } = this
    Object.assign(this, {
      multi,
      getQuota: async () => undefined,
      create: (...args: Parameters<typeof create>) => create(...args).then(() => args[0]),
      follow: (path: string, _: unknown, { onEvent }: Required<WatchCallbacks>) => {
        this.on(path, onEvent)
        return () => this.off(path, onEvent)
      },
    })
    Object.assign(this.access, {
      rewrite: multi,
      fetchStat,
      fetchZnode,
      withStat: async (path: string, use: (stat: unknown) => void) =>
        use((await fetchStat(path)) ?? undefined),
      withZnode: (path: string, _: unknown, use: () => unknown) => fetchZnode(path).then(use),
      list: (folders: string[]) => Promise.all(folders.map(this.access.fetchChildren)),
      bulkReader: () => this.access,
      has: () => undefined,
      watchZnode: () => ({ isThere: true, renew: () => undefined, stop: () => undefined }),
    })
    const state = { bytes: 0, heapBytes: Infinity }
    Object.assign(this.scope, { state, peek: () => undefined, checkOpen: () => undefined })
    Object.assign(this.scope.held, { postpone: () => undefined, release: () => undefined })
    Object.assign(this.origin, { stateLimitBytes: () => Infinity })
    const begin = (job: object): unknown => {
      this.running.add(job)
      return () => this.running.delete(job)
    }
    Object.assign(this.jobs, { begin })
    this.setMaxListeners(0)
    for (const path of paths) this.add(path)
  }

  add(name: string, stat: Partial<Stat> = {}, data = ''): this {
    const [path, now] = [`/q/${long(name)}`, this.clock.wall()]
    const [isNew, folder] = [!this.znodes.has(path), parentOf(path)]
    const numChildren = (this.local.existsSync(folder)?.numChildren ?? 0) + Number(isNew)
    this.put(folder, { numChildren }).put(path, { ctime: now, mtime: now, ...stat }, data)
    if (isNew) this.emit(folder, { type: 'NodeCreated', path })
    return this
  }

  remove(name: string): this {
    const path = `/q/${long(name)}`
    this.znodes.delete(path)
    this.emit(parentOf(path), { type: 'NodeDeleted', path })
    return this
  }

  /** Scripts a reply that the test gives later. */
  hold(): Deferred<void> {
    const reply = new Deferred<void>()
    this.reply(reply.promise)
    return reply
  }

  /** Lets time pass, and returns the requests since the last call. */
  async sentAfter(ms = 0): Promise<string[]> {
    await this.advance(ms)
    return this.sent().map(short)
  }

  async index(t: ExecutionContext): Promise<QueueIndex> {
    const index = indexOf(this.session, '/q')
    index.use()
    t.teardown(() => index.users.end())
    await tick()
    return index
  }
}

export function freeOf(index: QueueIndex): string {
  return index
    .firstFree(9)
    .map(({ name }) => short(name))
    .join(' ')
}
