/**
 * ZooKeeper's lock recipe for `vivarium lock`, written with plain protocol requests. Each contender
 * creates an ephemeral sequential znode and watches its predecessor; the first in the wait queue
 * holds the lock. The znodes are those of the library's `Lock`, so the two exclude each other.
 *
 * If this process dies, its session lasts until the session timeout. That gives the watchdog
 * (lock-guard.ts) time to kill the command.
 */
import { CREATE_FLAGS, WIRE_ERROR } from '../../shell/jute/opcodes.js'
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import {
  contendersAmong,
  LAST_NUMBER,
  LOCK_LABELS,
  sequenceExhausted,
} from '../../recipes/common/contenders.js'
import { LABEL } from '../../recipes/common/znode-names.js'
import { OPEN_ACL_TEXT, parseAcl } from '../acl-text.js'
import { ClientError } from '../../client/link/client-error.js'
import type { ServerSession } from '../connection/server-session.js'
import { failureOf } from '../failure.js'

const EPHEMERAL_SEQUENTIAL = CREATE_FLAGS.ephemeral | CREATE_FLAGS.persistentSequential
const OPEN = parseAcl(OPEN_ACL_TEXT)

export interface LockPosition {
  /** The fencing token: the czxid of the contender's znode. */
  readonly token: string
  /**
   * The names of the contenders before this one, the holder first. Empty if this one holds the
   * lock.
   */
  readonly before: readonly string[]
}

export class LockContender {
  readonly #path: string
  /** The path of this contender's znode. */
  #ownPath: string | undefined
  /**
   * True once a create request was sent. If the reply was lost, the znode may exist, so a retry
   * looks for it first.
   */
  #hasSentCreate: boolean = false
  #isFirst: boolean = false

  constructor(path: string) {
    this.#path = path
  }

  /**
   * Joins the wait queue if necessary, sends one heartbeat, and watches this contender's znode and
   * its predecessor. The heartbeat is a multi with one `check`, because a multi goes through the
   * quorum like a write. Can be retried after a lost connection.
   *
   * @throws ClientError `NO_NODE` if the contender's znode was deleted, or another error of a
   *   request.
   */
  async poll(client: ServerSession): Promise<LockPosition> {
    this.#ownPath ??= await this.#enqueue(client)
    const path = this.#ownPath
    const operations = [{ kind: 'check', path, version: -1 }] as const
    const [result] = (await client.request({ kind: 'multi', operations })).body.results
    if (result?.kind === 'error' && result.err !== WIRE_ERROR.NO_NODE) {
      throw new ClientError(result.err, `${path} cannot be checked (${result.err})`, path)
    }
    const before = this.#isFirst ? [] : await this.#watchPrevious(client, nameOf(path))
    const czxid = await watchZnode(client, path)
    if (czxid === undefined) throw deleted(path)
    this.#isFirst = before.length === 0
    return { token: czxid, before }
  }

  async #watchPrevious(client: ServerSession, own: string): Promise<readonly string[]> {
    for (;;) {
      const all = contendersAmong(this.#path, await this.#names(client), LOCK_LABELS)
      const index = all.findIndex(({ name }) => name === own)
      if (index < 0) throw deleted(joinPath(this.#path, own))
      const before = all.slice(0, index).map(({ name }) => name)
      const previous = before.at(-1)
      if (previous === undefined) return before
      if ((await watchZnode(client, joinPath(this.#path, previous))) !== undefined) return before
    }
  }

  /**
   * Creates this contender's znode. If Apache ZooKeeper's 32-bit sequence counter is exhausted,
   * deletes the znode and retries once.
   */
  async #enqueue(client: ServerSession, isRetry: boolean = false): Promise<string> {
    const label = `${client.id}-${LABEL.lock}`
    const path = await this.#create(client, label)
    if (!LAST_NUMBER.test(nameOf(path).slice(label.length))) return path
    await client.request({ kind: 'delete', path, version: -1 })
    if (isRetry) throw sequenceExhausted(this.#path)
    return this.#enqueue(client, true)
  }

  async #create(client: ServerSession, label: string): Promise<string> {
    if (this.#hasSentCreate) {
      await client.request({ kind: 'sync', path: this.#path })
      const found = (await this.#names(client)).find((name) => name.startsWith(label))
      if (found !== undefined) return joinPath(this.#path, found)
    }
    this.#hasSentCreate = true
    return createWithParents(client, joinPath(this.#path, label), EPHEMERAL_SEQUENTIAL)
  }

  async #names(client: ServerSession): Promise<readonly string[]> {
    try {
      const { body } = await client.request({
        kind: 'getChildren2',
        path: this.#path,
        watch: false,
      })
      return body.children
    } catch (error) {
      if (failureOf(error).code === 'NO_NODE') return []
      throw error
    }
  }
}

function deleted(path: string): ClientError {
  return new ClientError(WIRE_ERROR.NO_NODE, `${path} was deleted`, path)
}

/** Watches a znode, and returns its czxid; `undefined` if it does not exist. */
async function watchZnode(client: ServerSession, path: string): Promise<string | undefined> {
  try {
    return String((await client.request({ kind: 'exists', path, watch: true })).body.stat.czxid)
  } catch (error) {
    if (failureOf(error).code === 'NO_NODE') return undefined
    throw error
  }
}

/**
 * Missing parents become containers, which the ensemble deletes when they are empty. Returns the
 * new path.
 */
async function createWithParents(
  client: ServerSession,
  path: string,
  flags: number,
): Promise<string> {
  const kind = flags === CREATE_FLAGS.container ? 'createContainer' : 'create2'
  for (;;) {
    try {
      const data = new Uint8Array(0)
      return (await client.request({ kind, path, data, acl: OPEN, flags })).body.path
    } catch (error) {
      const { code } = failureOf(error)
      if (code === 'NODE_EXISTS' && kind === 'createContainer') return path
      if (code !== 'NO_NODE' || path === '/') throw error
    }
    await createWithParents(client, parentOf(path), CREATE_FLAGS.container)
  }
}
