/** The place to which `import` writes: a server, or the replicas of a directory. */
import { randomBytes } from 'node:crypto'
import { assert } from '../../core/base/assert.js'
import { CREATE_FLAGS, errorName } from '../../shell/jute/opcodes.js'
import type { WriteOperation } from '../../shell/jute/operations.js'
import type { WireAcl } from '../../shell/jute/records.js'
import { OPEN_ACL, PERMS } from '../../core/protocol/acl.js'
import { joinPath } from '../../core/protocol/path.js'
import { aclTexts } from '../acl-text.js'
import { ClientError } from '../../client/link/client-error.js'
import type { ServerSession } from '../source/server-session.js'
import { failureOf } from '../failure.js'
import { bytesOf } from './import-requests.js'
import type { Write } from './import-requests.js'

/** The questions change nothing, and need no `open`. */
export interface Target {
  open(): Promise<void>
  /** Requests take effect in the order of the calls. Rejects with a coded error, also for a multi that fails. */
  send(request: Write): Promise<void>
  takesAcl(acl: readonly WireAcl[]): Promise<boolean>
  takesTtl(): Promise<boolean>
  /** If the result is false, the target cannot be used any more. */
  takesRequestOf(bytes: number): Promise<boolean>
  /** True if this user has one permission at an existing znode. `acl` is its ACL, if that could be read. */
  mayAt(path: string, acl: readonly WireAcl[], perm: number): Promise<boolean>
  /** True if `acl` would give this user one permission. `parent` is a znode under which the user creates znodes. */
  mayWith(acl: readonly WireAcl[], perm: number, parent: string): Promise<boolean>
  /**
   * Returns an ACL entry that lets this user write. If possible, a later import of the same user matches it too.
   *
   * @param isPublic Everybody may read the znode.
   */
  ownEntry(isPublic: boolean): Promise<WireAcl>
  close(): Promise<void>
}

/** For a dry run, whose user may have no permission to write. It asks no server, and allows everything. */
export const UNASKED_TARGET: Target = {
  open: async () => undefined,
  send: async () => assert(false, 'a dry run must not write'),
  takesAcl: async () => true,
  takesTtl: async () => true,
  takesRequestOf: async () => true,
  mayAt: async () => true,
  mayWith: async () => true,
  ownEntry: async () => ({ perms: PERMS.ALL, scheme: 'auth', id: '' }),
  close: async () => undefined,
}

/** A version that a znode has only after four billion changes. */
const NO_VERSION = -2
/** Every server takes requests of this size. */
const SMALL_REQUEST_BYTES = 4096

/**
 * A server does not tell its limits, its schemes or all identities of a client. So this class asks with requests that
 * must fail, and looks at the reason of the failure.
 */
export class ServerTarget implements Target {
  readonly #client: ServerSession
  /** The name of a znode that does not exist. */
  readonly #unused: string = `import-${randomBytes(8).toString('hex')}`
  readonly #answers: Map<string, Promise<boolean>> = new Map()
  #madeUpIdentity: Promise<void> | undefined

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

  takesAcl(acl: readonly WireAcl[]): Promise<boolean> {
    return this.#once(['acl', aclTexts(acl)], async () => {
      return (await this.#errorOf({ ...this.#orphan(), acl })) !== 'INVALID_ACL'
    })
  }

  takesTtl(): Promise<boolean> {
    return this.#once(['ttl'], async () => {
      const flags = CREATE_FLAGS.persistentTTL
      return (
        (await this.#errorOf({ ...this.#orphan(), kind: 'createTTL', flags, ttl: 1 })) === 'NO_NODE'
      )
    })
  }

  async takesRequestOf(bytes: number): Promise<boolean> {
    if (bytes <= SMALL_REQUEST_BYTES) return true
    const data = Buffer.alloc(bytes - bytesOf(this.#orphan()))
    try {
      await this.#errorOf({ ...this.#orphan(), data })
      return true
    } catch (error) {
      if (failureOf(error).code === 'CONNECTION_LOSS') return false
      throw error
    }
  }

  async mayAt(path: string, acl: readonly WireAcl[], perm: number): Promise<boolean> {
    if (isForEverybody(acl, perm)) return true
    return this.#once(['at', path, perm], async () => {
      return (await this.#errorOf(this.#attempt(path, acl, perm))) !== 'NO_AUTH'
    })
  }

  async mayWith(acl: readonly WireAcl[], perm: number, parent: string): Promise<boolean> {
    if (isForEverybody(acl, perm)) return true
    // A multi cannot try every permission. So the entries with this one get the permission to write instead.
    const entries = acl.map((entry) => ({
      ...entry,
      perms: (entry.perms & perm) === 0 ? 0 : PERMS.WRITE,
    }))
    return this.#once(['with', aclTexts(entries), parent], async () => {
      const path = joinPath(parent, this.#unused)
      const operations = [
        { kind: 'create', path, data: undefined, acl: entries, flags: 0 },
        { kind: 'setData', path, data: undefined, version: NO_VERSION },
      ] as const
      return (await this.#errorOf({ kind: 'multi', operations })) === 'BAD_VERSION'
    })
  }

  async ownEntry(isPublic: boolean): Promise<WireAcl> {
    const proved = { perms: PERMS.ALL, scheme: 'auth', id: '' }
    if (await this.takesAcl([proved])) return proved
    if (isPublic) return { perms: PERMS.ALL, scheme: 'world', id: 'anyone' }
    // An entry for everybody would reveal the data.
    const auth = `import:${randomBytes(16).toString('hex')}`
    await (this.#madeUpIdentity ??= this.#client.addAuth({ scheme: 'digest', auth }))
    return proved
  }

  async close(): Promise<void> {}

  /** A request that needs the permission, and then fails for another reason. */
  #attempt(path: string, acl: readonly WireAcl[], perm: number): Write {
    const child = joinPath(path, this.#unused)
    if (perm === PERMS.ADMIN) return { kind: 'setACL', path, acl, version: NO_VERSION }
    if (perm === PERMS.WRITE) return { kind: 'setData', path, data: undefined, version: NO_VERSION }
    const deletion = { kind: 'delete', path: child, version: NO_VERSION } as const
    if (perm === PERMS.DELETE) return deletion
    const check: WriteOperation = { ...deletion, kind: 'check' }
    return { kind: 'multi', operations: [{ ...this.#orphan(), path: child }, check] }
  }

  /** A create without a parent. A server checks its size, its kind and its ACL before it looks for the parent. */
  #orphan(): Write & { readonly kind: 'create' } {
    return { kind: 'create', path: `/${this.#unused}/x`, data: undefined, acl: OPEN_ACL, flags: 0 }
  }

  async #errorOf(request: Write): Promise<string | undefined> {
    try {
      await this.send(request)
      return undefined
    } catch (error) {
      if (!(error instanceof ClientError) || isUnanswered(error.code)) throw error
      return error.code
    }
  }

  #once(question: readonly unknown[], ask: () => Promise<boolean>): Promise<boolean> {
    const key = JSON.stringify(question)
    const answer = this.#answers.get(key) ?? ask()
    this.#answers.set(key, answer)
    return answer
  }
}

/** True for the code of an error after which a request may or may not have taken effect. */
export function isUnanswered(code: string): boolean {
  return code === 'CONNECTION_LOSS' || code === 'SESSION_EXPIRED'
}

export function refusalOf(errno: number): ClientError {
  return new ClientError(errno, `${errorName(errno) ?? 'error'} (${errno})`)
}

export function isForEverybody(acl: readonly WireAcl[], perm: number): boolean {
  return acl.some(({ perms, scheme }) => scheme === 'world' && (perms & perm) !== 0)
}
