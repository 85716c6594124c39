/**
 * The target of `vivarium import`: the ensemble to which it writes. This file has the interface,
 * and its implementations for a server and for a dry run. import-directory.ts has the one for
 * `--dir`.
 */
import { randomBytes } from 'node:crypto'
import { assert } from '../../core/base/assert.js'
import { CREATE_FLAGS, errorName } from '../../shell/jute/opcodes.js'
import type { WriteOperation } from '../../shell/jute/operations.js'
import type { WireAcl } from '../../shell/jute/records.js'
import { OPEN_ACL, PERMS } from '../../core/protocol/acl.js'
import { joinPath } from '../../core/protocol/path.js'
import { aclTexts } from '../acl-text.js'
import { ClientError } from '../../client/link/client-error.js'
import type { ServerSession } from '../connection/server-session.js'
import { failureOf } from '../failure.js'
import { bytesOf } from './import-requests.js'
import type { Write } from './import-requests.js'

/**
 * The `accepts…` and `isAllowed…` methods let the planner predict failures. They change nothing,
 * and can be called before `open`.
 */
export interface ImportTarget {
  open(): Promise<void>
  /**
   * Requests take effect in the order of the calls. Rejects with a coded error, also for a multi
   * that fails.
   */
  send(request: Write): Promise<void>
  acceptsAcl(acl: readonly WireAcl[]): Promise<boolean>
  acceptsTtl(): Promise<boolean>
  /** If the result is false, the target cannot be used any more. */
  acceptsRequestSize(bytes: number): Promise<boolean>
  /**
   * True if this user has the permission `perm` on an existing znode. `acl` is the znode's ACL, or
   * empty if it is not known.
   */
  isAllowedAt(path: string, acl: readonly WireAcl[], perm: number): Promise<boolean>
  /**
   * True if `acl` would give this user the permission `perm`. `parent` is an existing znode under
   * which the user may create znodes.
   */
  isAllowedByAcl(acl: readonly WireAcl[], perm: number, parent: string): Promise<boolean>
  /**
   * Returns an entry for a temporary ACL that lets this user write. If possible, the entry also
   * matches a later import by the same user.
   *
   * @param isPublic True if the znode's final ACL lets everybody read it.
   */
  ownEntry(isPublic: boolean): Promise<WireAcl>
  close(): Promise<void>
}

/**
 * For a dry run, whose user may have no permission to write. It asks no server, and allows
 * everything.
 */
export const DRY_RUN_TARGET: ImportTarget = {
  open: async () => undefined,
  send: async () => assert(false, 'a dry run must not write'),
  acceptsAcl: async () => true,
  acceptsTtl: async () => true,
  acceptsRequestSize: async () => true,
  isAllowedAt: async () => true,
  isAllowedByAcl: async () => true,
  ownEntry: async () => ({ perms: PERMS.ALL, scheme: 'auth', id: '' }),
  close: async () => undefined,
}

/**
 * An expected version that makes a request fail: a znode reaches it only after four billion
 * changes.
 */
const WRONG_VERSION = -2
/** Every server accepts requests of this size. */
const SMALL_REQUEST_BYTES = 4096

/**
 * ZooKeeper's protocol does not report a server's limits, its ACL schemes or all identities of a
 * client. So this class probes: it sends requests that are certain to fail, and draws its
 * conclusion from the error code.
 */
export class ServerTarget implements ImportTarget {
  readonly #client: ServerSession
  /** The name of a znode that does not exist. */
  readonly #unused: string = `import-${randomBytes(8).toString('hex')}`
  readonly #answers: Map<string, Promise<boolean>> = new Map()
  #temporaryIdentity: Promise<void> | undefined

  constructor(client: ServerSession) {
    this.#client = client
  }

  async open(): Promise<void> {}

  async send(request: Write): Promise<void> {
    if (request.kind !== 'multi') return void (await this.#client.request(request))
    const { body } = await this.#client.request(request)
    for (const result of body.results) {
      if (result.kind === 'error' && result.err !== 0) throw refusalOf(result.err)
    }
  }

  acceptsAcl(acl: readonly WireAcl[]): Promise<boolean> {
    return this.#cached(['acl', aclTexts(acl)], async () => {
      return (await this.#errorOf({ ...this.#orphanCreate(), acl })) !== 'INVALID_ACL'
    })
  }

  acceptsTtl(): Promise<boolean> {
    return this.#cached(['ttl'], async () => {
      const flags = CREATE_FLAGS.persistentTTL
      return (
        (await this.#errorOf({ ...this.#orphanCreate(), kind: 'createTTL', flags, ttl: 1 })) ===
        'NO_NODE'
      )
    })
  }

  async acceptsRequestSize(bytes: number): Promise<boolean> {
    if (bytes <= SMALL_REQUEST_BYTES) return true
    const data = Buffer.alloc(bytes - bytesOf(this.#orphanCreate()))
    try {
      await this.#errorOf({ ...this.#orphanCreate(), data })
      return true
    } catch (error) {
      if (failureOf(error).code === 'CONNECTION_LOSS') return false
      throw error
    }
  }

  async isAllowedAt(path: string, acl: readonly WireAcl[], perm: number): Promise<boolean> {
    if (isForEverybody(acl, perm)) return true
    return this.#cached(['at', path, perm], async () => {
      return (await this.#errorOf(this.#permissionProbe(path, acl, perm))) !== 'NO_AUTH'
    })
  }

  async isAllowedByAcl(acl: readonly WireAcl[], perm: number, parent: string): Promise<boolean> {
    if (isForEverybody(acl, perm)) return true
    // A multi cannot exercise every permission. So the probe creates a znode on which exactly the
    // entries that have `perm` may write, and then writes with a wrong version. BAD_VERSION means
    // that the permission check has passed.
    const entries = acl.map((entry) => ({
      ...entry,
      perms: (entry.perms & perm) === 0 ? 0 : PERMS.WRITE,
    }))
    return this.#cached(['with', aclTexts(entries), parent], async () => {
      const path = joinPath(parent, this.#unused)
      const operations = [
        { kind: 'create', path, data: undefined, acl: entries, flags: 0 },
        { kind: 'setData', path, data: undefined, version: WRONG_VERSION },
      ] as const
      return (await this.#errorOf({ kind: 'multi', operations })) === 'BAD_VERSION'
    })
  }

  async ownEntry(isPublic: boolean): Promise<WireAcl> {
    const proved = { perms: PERMS.ALL, scheme: 'auth', id: '' }
    if (await this.acceptsAcl([proved])) return proved
    if (isPublic) return { perms: PERMS.ALL, scheme: 'world', id: 'anyone' }
    // The user has no identity, and an entry for everybody would reveal the data. So the session
    // authenticates with a random password.
    const auth = `import:${randomBytes(16).toString('hex')}`
    await (this.#temporaryIdentity ??= this.#client.addAuth({ scheme: 'digest', auth }))
    return proved
  }

  async close(): Promise<void> {}

  /** A request that needs the permission, and then fails for another reason. */
  #permissionProbe(path: string, acl: readonly WireAcl[], perm: number): Write {
    const child = joinPath(path, this.#unused)
    if (perm === PERMS.ADMIN) return { kind: 'setACL', path, acl, version: WRONG_VERSION }
    if (perm === PERMS.WRITE)
      return { kind: 'setData', path, data: undefined, version: WRONG_VERSION }
    const deletion = { kind: 'delete', path: child, version: WRONG_VERSION } as const
    if (perm === PERMS.DELETE) return deletion
    const check: WriteOperation = { ...deletion, kind: 'check' }
    return { kind: 'multi', operations: [{ ...this.#orphanCreate(), path: child }, check] }
  }

  /**
   * A create request whose parent does not exist. A server checks the size, the create mode and the
   * ACL before it looks for the parent.
   */
  #orphanCreate(): Write & { readonly kind: 'create' } {
    return { kind: 'create', path: `/${this.#unused}/x`, data: undefined, acl: OPEN_ACL, flags: 0 }
  }

  async #errorOf(request: Write): Promise<string | undefined> {
    try {
      await this.send(request)
      return undefined
    } catch (error) {
      if (!(error instanceof ClientError) || isOutcomeUnknown(error.code)) throw error
      return error.code
    }
  }

  /** Caches the result of a probe. */
  #cached(question: readonly unknown[], ask: () => Promise<boolean>): Promise<boolean> {
    const key = JSON.stringify(question)
    const answer = this.#answers.get(key) ?? ask()
    this.#answers.set(key, answer)
    return answer
  }
}

/** True for the code of an error after which a request may or may not have taken effect. */
export function isOutcomeUnknown(code: string): boolean {
  return code === 'CONNECTION_LOSS' || code === 'SESSION_EXPIRED'
}

export function refusalOf(errno: number): ClientError {
  return new ClientError(errno, `${errorName(errno) ?? 'error'} (${errno})`)
}

export function isForEverybody(acl: readonly WireAcl[], perm: number): boolean {
  return acl.some(({ perms, scheme }) => scheme === 'world' && (perms & perm) !== 0)
}
