/**
 * Receipts make it safe to retry a write: they tell whether the write took effect after its answer
 * was lost. A receipt is an empty ephemeral znode. A write is sent as a multi that also sets a
 * receipt at its present version, v. Each write in flight has its own receipt.
 *
 * - After a lost answer, a *fence* sets the receipt twice, also on condition of version v. So
 *   either the write takes effect or the fence does, even if the write is still on its way through
 *   another server. Version v + 1 proves the write, and the receipt then has its zxid and its time.
 *   Version v + 2 proves the fence.
 * - A write also checks that the write before it has set its receipt, if the earlier write is still
 *   unanswered. So the writes that take effect are always the first ones. A refused write leaves no
 *   trace, and its error may get lost. It can be sent again only because no later write has taken
 *   effect.
 * - That check is the last operation. So a write behind a refused one still gets its own error, if
 *   it has one, and many refusals share a round trip.
 */
import { OPEN_ACL } from '../../core/protocol/acl.js'
import { joinPath } from '../../core/protocol/path.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { warn } from '../../app/api/warning.js'
import type { Clock } from '../../app/session/lifecycle/port.js'
import { REWRITE_DATA } from '../../shell/jute/large-messages.js'
import { hexOfLong } from '../../shell/jute/long.js'
import { CREATE_FLAGS, errorName, WIRE_ERROR } from '../../shell/jute/opcodes.js'
import type { WriteOperation } from '../../shell/jute/operations.js'
import type { Link } from '../link/link.js'
import { ask, failureOf, INTERRUPTED, sendWithRetry, statIn } from './wire.js'
import type { Stamp } from './wire.js'

export interface Receipt {
  readonly path: string
  version: number
}

/**
 * The fate of a write: the zxid and time of its txn if it took effect, or `void` if it never will.
 * `unknown`: somebody has changed or deleted its receipt, or the server has a defect.
 */
export type Verdict = Stamp | 'void' | 'unknown'

/**
 * The maximum number of receipts of a session, and so of its in-flight writes with backpressure
 * (`zk.patient`).
 */
export const RECEIPTS_MAX = 32
/** The operations that a receipt adds to a multi, at most. */
export const RECEIPT_OPERATIONS = 2

const RECEIPTS_MIN = 2
/**
 * The preferred parent of receipts. It exists on every server, everybody may create znodes in it,
 * and no application lists it.
 */
const DEFAULT_PARENT = '/zookeeper'
/**
 * A receipt is discarded at this version, because a version has 32 bits, and −1 would match any
 * version.
 */
const VERSION_MAX = 2 ** 30
/** The time after which a parent in which receipts could not be created is tried again. */
const REFUSAL_MS = 10_000

/**
 * Returns the multi for a write: the setting of its receipt, its operations, and the check of the
 * earlier receipt.
 */
export function withReceipt(
  operations: readonly WriteOperation[],
  own: Receipt,
  earlier: Receipt | undefined,
  isRewrite: boolean,
): WriteOperation[] {
  const all = [setAt(own, own.version, isRewrite ? REWRITE_DATA : undefined), ...operations]
  if (earlier !== undefined)
    all.push({ kind: 'check', path: earlier.path, version: earlier.version + 1 })
  return all
}

function setAt({ path }: Receipt, version: number, data?: Uint8Array): WriteOperation {
  return { kind: 'setData', path, data, version }
}

export class Receipts {
  readonly #link: Link
  readonly #clock: Clock
  readonly #chroot: string
  readonly #onChange: () => void
  readonly #free: Receipt[] = []
  #count = 0
  /** The number in the name of the next receipt. */
  #number = 0
  /**
   * The receipts that are being created. A lost answer leaves them here, so that the next attempt
   * has the same names.
   */
  #wanted: { readonly parent: string; readonly paths: string[]; isAsked: boolean } | undefined
  #refusals = new Map<string, number>()
  #refusedMono = -Infinity
  #hasWarned = false

  /** @param onChange Called when an attempt to create receipts has been answered. */
  constructor(link: Link, clock: Clock, chroot: string, onChange: () => void) {
    this.#link = link
    this.#clock = clock
    this.#chroot = chroot
    this.#onChange = onChange
  }

  /**
   * Returns a free receipt, or begins to create more. Call it only while the link is connected.
   *
   * @param path The first path of the write.
   * @returns `later` if one will become free; an error if ACLs forbid receipts in all
   *   places; `none` if the session can create none for another reason, such as a full quota, under
   *   which it must still be able to delete znodes.
   */
  take(path: string): Receipt | ZooKeeperError | 'later' | 'none' {
    const free = this.#free.pop()
    if (free !== undefined) return free
    if (this.#count < RECEIPTS_MAX) this.#wanted ??= this.#plan(path)
    if (this.#wanted?.isAsked === false) this.#create(this.#wanted)
    if (this.#wanted !== undefined || this.#count > 0) return 'later'
    const parents = [...this.#refusals.keys()]
    if (parents.every((parent) => this.#refusals.get(parent) === WIRE_ERROR.NO_AUTH)) {
      const message = `a write of a recipe or of zk.patient needs the permission to create an ephemeral receipt in ${parents.join(' or ')}, which ACLs deny`
      return new ZooKeeperError('NO_AUTH', message, {
        path: path.slice(this.#chroot.length) || '/',
      })
    }
    this.#warn()
    return 'none'
  }

  giveBack(receipt: Receipt, version: number): void {
    receipt.version = version
    if (version < VERSION_MAX) this.#free.push(receipt)
    else this.discard(receipt)
  }

  discard({ path }: Receipt): void {
    this.#count -= 1
    sendWithRetry(this.#link, { kind: 'delete', path, version: -1 }, () => undefined)
  }

  /**
   * Makes sure that the write with this receipt can no longer take effect, and tells whether it
   * has. Idempotent.
   *
   * @throws `INTERRUPTED` if the fence needs another connection.
   */
  async fence(receipt: Receipt): Promise<Verdict> {
    const { path, version } = receipt
    const operations = [setAt(receipt, version), setAt(receipt, version + 1)]
    const err = failureOf(await ask(this.#link, { kind: 'multi', operations }))?.err
    if (err === undefined) return 'void'
    const stat = statIn(await ask(this.#link, { kind: 'exists', path, watch: false }))
    if (stat?.version === version + 1) return stat
    if (stat?.version === version + 2) return 'void'
    const { BAD_VERSION, NO_NODE, NO_AUTH, SYSTEM_ERROR } = WIRE_ERROR
    // Another connection would meet the same defect of the server.
    if (err === SYSTEM_ERROR) return 'unknown'
    if (err === BAD_VERSION || err === NO_NODE || err === NO_AUTH) return 'unknown'
    throw INTERRUPTED
  }

  #plan(path: string): { parent: string; paths: string[]; isAsked: boolean } | undefined {
    if (this.#clock.mono() - this.#refusedMono > REFUSAL_MS) this.#refusals = new Map()
    const parent = this.#parentsFor(path).find((each) => !this.#refusals.has(each))
    if (parent === undefined) return undefined
    const length = Math.min(Math.max(this.#count, RECEIPTS_MIN), RECEIPTS_MAX - this.#count)
    const stem = joinPath(parent, `vivarium-receipt-${hexOfLong(this.#link.sessionId)}-`)
    const paths = Array.from({ length }, () => `${stem}${this.#number++}`)
    return { parent, paths, isAsked: false }
  }

  /**
   * Returns the candidate parents for receipts, because an ACL may forbid the first one. The parent
   * of the written znode is avoided, because recipes list its children.
   */
  #parentsFor(path: string): string[] {
    const root = this.#chroot === '' ? '/' : this.#chroot
    const slash = path.indexOf('/', this.#chroot.length + 1)
    const isDeep = slash > 0 && slash < path.lastIndexOf('/')
    return isDeep ? [DEFAULT_PARENT, root, path.slice(0, slash)] : [DEFAULT_PARENT, root]
  }

  #create(wanted: { readonly parent: string; readonly paths: string[]; isAsked: boolean }): void {
    const { parent, paths } = wanted
    const kind = 'create'
    const operations = paths.map((path): WriteOperation => {
      return { kind, path, data: undefined, acl: OPEN_ACL, flags: CREATE_FLAGS.ephemeral }
    })
    wanted.isAsked = true
    sendWithRetry(this.#link, { kind: 'multi', operations }, (reply) => {
      wanted.isAsked = false
      if (reply === undefined) return
      const err = failureOf(reply)?.err ?? 0
      if (err === WIRE_ERROR.SESSION_EXPIRED) return this.#link.move()
      this.#wanted = undefined
      if (err === 0 || err === WIRE_ERROR.NODE_EXISTS) {
        this.#count += paths.length
        this.#free.push(...paths.map((path) => ({ path, version: 0 })))
      } else {
        if (this.#refusals.size === 0) this.#refusedMono = this.#clock.mono()
        this.#refusals.set(parent, err)
      }
      this.#onChange()
    })
  }

  #warn(): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const refusals = [...this.#refusals].map(([parent, err]) => `${parent} (${errorName(err)})`)
    warn(
      `this client may create no ephemeral receipts in ${refusals.join(' or ')}. So a write of a recipe rejects with OUTCOME_UNKNOWN if its connection breaks`,
    )
  }
}
