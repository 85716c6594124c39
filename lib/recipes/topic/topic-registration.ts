/**
 * The registration of a client's subscription to a topic: an ephemeral below the znode
 * `subscribers`. A client cannot read a write before the next one overwrites it. So while any
 * registration exists, publishers store each write as a child znode, a *kept write*
 * (topic-messages.ts). The subscriber with the oldest registration deletes old kept writes.
 */
import { codeOf } from '../../core/base/kind.js'
import { joinPath, parentOf } from '../../core/protocol/path.js'
import { INTERRUPTED, ignore } from '../../app/api/ignored-errors.js'
import { op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Stat } from '../common/persistent-watch.js'
import { childrenOf } from '../common/reads.js'
import { maskedAclError, readAcl } from '../common/inherited-acl.js'
import { multisOf } from '../common/multis.js'
import { withReserve } from '../common/reserve.js'
import { createMessages } from './topic-subscribers.js'
import { isKept, subscribersPath } from './topic-messages.js'

/**
 * The retention of kept writes. A subscriber can be disconnected for this long, and miss nothing.
 */
const KEEP_MS = 10_000
const KEPT_BYTES_MAX = 32 * 1024 * 1024
/** The bytes that a znode takes in the state besides its data. */
const ZNODE_BYTES = 640

export class TopicRegistration {
  readonly #session: Coordinator
  readonly #path: string
  #ownPath: string | undefined
  /** A registration that is older than this one. While it exists, the others need not be read. */
  #olderPath: string | undefined
  /**
   * The newest kept write, and when this process first saw it. Ages are measured from there,
   * because the server's clock may differ.
   */
  #newest = { czxid: 0, ctime: 0, seenAt: 0 }

  /** @param path The znode of the messages. The caller has a mirror of its subtree. */
  constructor(session: Coordinator, path: string) {
    this.#session = session.patient
    this.#path = path
  }

  get exists(): boolean {
    if (this.#ownPath === undefined) return false
    return this.#session.local.existsSync(this.#ownPath)?.ephemeralOwner === this.#session.id
  }

  /** Makes one attempt to register. Check `exists` afterwards. */
  async create(): Promise<void> {
    const session = this.#session
    const parent = subscribersPath(this.#path)
    const found = await readAcl(session, this.#path)
    if (found === undefined)
      return withReserve('temporary', parentOf(this.#path), (ops) =>
        createMessages(session, this.#path, ops),
      )
    await this.#delete()
    // The name has no sequence number, so it is known even if the response is lost.
    this.#ownPath = joinPath(parent, session.uniqueId().join('-'))
    const ops = [op.create(this.#ownPath, '', { ephemeral: true })]
    if (session.local.existsSync(parent) === null) {
      const error = maskedAclError(this.#path, found.acl)
      if (error !== undefined) throw error
      // No server deletes a container that has never had a child. So one multi creates both.
      ops.unshift(op.create(parent, '', { container: true, acl: found.acl }))
    }
    await session.multi(ops).catch((error: unknown) => {
      if (codeOf(error) === 'NODE_EXISTS') this.#ownPath = undefined
      else if (!RACES.includes(codeOf(error))) throw error
    })
  }

  /**
   * Unregisters. The last subscriber also deletes all kept writes. The client's cache is read only
   * before the first `await`.
   */
  async remove(): Promise<void> {
    let kept: string[] = []
    try {
      const isLast = this.#findOther(Infinity) === undefined
      if (isLast) kept = this.#kept().map(({ path }) => path)
    } catch (error) {
      // A subscriber that may no longer read must still unregister, or publishers would keep their
      // writes for it.
      ignore(error, 'list the subscribers', 'NO_AUTH', INTERRUPTED)
    }
    await Promise.all([this.#delete(), this.#deleteAll(kept)])
  }

  /**
   * Deletes the kept writes that exceed the retention time or size, if this is the oldest
   * registration.
   */
  async sweep(): Promise<void> {
    if (!this.#isOldest()) return
    const kept = this.#kept()
    const newest = kept.at(-1)?.stat
    if (newest === undefined) return
    const now = this.#session.clock.mono()
    if (newest.czxid !== this.#newest.czxid) this.#newest = { ...newest, seenAt: now }
    const oldTime = this.#newest.ctime + (now - this.#newest.seenAt) - KEEP_MS
    let bytes = 0
    const last = kept.findLastIndex(({ stat }) => {
      bytes += stat.dataLength + ZNODE_BYTES
      return bytes > KEPT_BYTES_MAX || stat.ctime < oldTime
    })
    await this.#deleteAll(kept.slice(0, last + 1).map(({ path }) => path))
  }

  async #delete(): Promise<void> {
    const ownPath = this.#ownPath
    this.#ownPath = undefined
    if (ownPath !== undefined) await this.#deleteAll([ownPath])
  }

  /**
   * Ignores znodes that another subscriber or the leader has deleted first. The next sweep deletes
   * any that remain.
   */
  async #deleteAll(paths: readonly string[]): Promise<void> {
    const session = this.#session
    const ops = paths.map((path) => op.delete(path))
    const deleting = Array.from(multisOf(session, [], ops), (multi) => session.multi(multi))
    for (const result of await Promise.allSettled(deleting)) {
      const isRace = result.status === 'rejected' && RACES.includes(codeOf(result.reason))
      if (result.status === 'rejected' && !isRace) throw result.reason
    }
  }

  #isOldest(): boolean {
    const own = this.#czxidOf(this.#ownPath)
    if (own === Infinity || this.#czxidOf(this.#olderPath) < own) return false
    this.#olderPath = this.#findOther(own)
    return this.#olderPath === undefined
  }

  /** Returns the path of any other registration that was created before that zxid. */
  #findOther(beforeZxid: number): string | undefined {
    const parent = subscribersPath(this.#path)
    for (const name of childrenOf(this.#session, parent)) {
      const path = joinPath(parent, name)
      if (path !== this.#ownPath && this.#czxidOf(path) < beforeZxid) return path
    }
    return undefined
  }

  /** Returns `Infinity` if there is no such znode. */
  #czxidOf(path: string | undefined): number {
    return path === undefined ? Infinity : (this.#session.local.existsSync(path)?.czxid ?? Infinity)
  }

  /** Returns the kept writes, oldest first. */
  #kept(): Child[] {
    const session = this.#session
    const names = childrenOf(session, this.#path).filter((name) => isKept(name))
    const children = names.flatMap((name) => {
      const path = joinPath(this.#path, name)
      const stat = session.local.existsSync(path)
      return stat === null ? [] : { path, stat }
    })
    return children.sort((left, right) => left.stat.czxid - right.stat.czxid)
  }
}

const RACES: readonly unknown[] = ['NO_NODE', 'OUTCOME_UNKNOWN']

interface Child {
  readonly path: string
  readonly stat: Stat
}
