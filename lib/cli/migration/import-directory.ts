/**
 * The `ImportTarget` for `vivarium import --dir`: joins the ensemble that runs in the directory as
 * an observer, and writes to it directly. All permission checks return true: it writes as the
 * superuser, because access to the directory gives access to all data anyway.
 */
import { WIRE_ERROR } from '../../shell/jute/opcodes.js'
import type { WireAcl } from '../../shell/jute/records.js'
import { bodyOf } from '../../gateway/writes.js'
import { PERMS } from '../../core/protocol/acl.js'
import { ERRNO } from '../../core/protocol/error-code.js'
import type { RequestBody } from '../../core/protocol/request.js'
import { isValidAcl } from '../../app/api/acl.js'
import { SUPERUSER } from '../../app/api/auth.js'
import { remoteSessions } from '../../app/view/gateway-sessions.js'
import type { RemoteSession } from '../../app/view/gateway-port.js'
import type { Session } from '../../app/session/session.js'
import { ClientError } from '../../client/link/client-error.js'
import type { Flags } from '../command.js'
import { joinDirectory } from '../connection/directory-session.js'
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'
import type { Write } from './import-requests.js'
import { refusalOf } from './import-target.js'
import type { ImportTarget } from './import-target.js'

const SESSION_TIMEOUT_MS = 60_000

export class DirectoryTarget implements ImportTarget {
  readonly #dir: string
  readonly #given: Flags
  /** The `reject` functions of the in-flight requests. */
  readonly #inFlight: Set<(error: Error) => void> = new Set()
  #session: Session | undefined
  #writer: RemoteSession | undefined

  constructor(dir: string, flags: Flags) {
    this.#dir = dir
    this.#given = flags
  }

  /**
   * Opens the kind of session that a gateway opens for a ZooKeeper client, because it accepts the
   * same requests as a server. Since no gateway is in between, the writes survive a leader
   * election, and there is no limit on the frame size.
   */
  async open(): Promise<void> {
    const session = await joinDirectory(this.#dir, this.#given)
    this.#session = session
    const onEnd = (): void => this.#end()
    const client = { auth: [SUPERUSER], onEvent: () => undefined, onEnd }
    this.#writer = await remoteSessions(session.replica).open(SESSION_TIMEOUT_MS, client)
    session.on('state', () => session.state === 'closed' && onEnd())
  }

  send(request: Write): Promise<void> {
    return this.#submit(bodyOf(request))
  }

  async acceptsAcl(acl: readonly WireAcl[]): Promise<boolean> {
    return isValidAcl(acl)
  }

  async acceptsTtl(): Promise<boolean> {
    return true
  }

  async acceptsRequestSize(): Promise<boolean> {
    return true
  }

  async isAllowedAt(): Promise<boolean> {
    return true
  }

  async isAllowedByAcl(): Promise<boolean> {
    return true
  }

  async ownEntry(): Promise<WireAcl> {
    return { perms: PERMS.ALL, ...SUPERUSER }
  }

  async close(): Promise<void> {
    // If this fails, the session ends after its timeout.
    await this.#submit({ kind: 'closeSession' }).catch(
      ignoring('close the session of an import', INTERRUPTED),
    )
    await this.#session?.close()
  }

  #submit(body: RequestBody): Promise<void> {
    return new Promise((resolve, reject) => {
      const writer = this.#writer
      if (writer === undefined) return reject(this.#connectionLoss())
      this.#inFlight.add(reject)
      writer.touch()
      writer.request(body, (outcome) => {
        this.#inFlight.delete(reject)
        if (outcome.kind === 'ok') resolve()
        else reject(refusalOf(ERRNO[outcome.code]))
      })
    })
  }

  #end(): void {
    this.#writer?.detach()
    this.#writer = undefined
    for (const reject of this.#inFlight) reject(this.#connectionLoss())
    this.#inFlight.clear()
  }

  #connectionLoss(): ClientError {
    return new ClientError(WIRE_ERROR.CONNECTION_LOSS, `no leader in ${this.#dir} answers`)
  }
}
