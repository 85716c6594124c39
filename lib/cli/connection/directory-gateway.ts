/**
 * Lets the commands that speak ZooKeeper's protocol work with `--dir`. This process joins the
 * ensemble that runs in the directory, and starts a private gateway (a server for ZooKeeper's
 * protocol) on its own replica. The command connects to that gateway through in-memory sockets. The
 * gateway has no port, so no other process can use it.
 */
import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { FRAME_BYTES_LIMIT } from '../../gateway/bounds.js'
import { Gateway } from '../../gateway/gateway.js'
import { checkOptions } from '../../gateway/options.js'
import { digestIdentity } from '../../app/api/auth.js'
import { SESSION_TIMEOUT_MS_MAX } from '../../app/api/lease.js'
import { remoteSessions } from '../../app/view/gateway-sessions.js'
import type { Credential } from '../../client/link/link.js'
import { channelOf } from '../../client/link/network.js'
import type { Network } from '../../client/link/network.js'
import { isSet } from '../command.js'
import type { Flags } from '../command.js'
import { joinOrStart, joinWithoutVote } from './directory-session.js'

export interface DirectoryGateway {
  /**
   * The credential of the superuser, because access to the directory gives access to all data
   * anyway.
   */
  readonly credential: Credential
  readonly network: Network
  close(): Promise<void>
}

/** The shortest session timeout, as at a server with the default options. */
const TIMEOUT_MS_MIN = 4000

/** @throws Failure if this process cannot join the replicas of the directory. */
export async function openDirectoryGateway(dir: string, flags: Flags): Promise<DirectoryGateway> {
  const password = randomBytes(16).toString('hex')
  const session = isSet(flags, 'start-replica')
    ? await joinOrStart(dir, flags)
    : await joinWithoutVote(dir, flags)
  const options = checkOptions({
    superDigest: digestIdentity('super', password).id,
    frameBytesMax: FRAME_BYTES_LIMIT,
    minSessionTimeout: TIMEOUT_MS_MIN,
    maxSessionTimeout: SESSION_TIMEOUT_MS_MAX,
  })
  const gateway = new Gateway(remoteSessions(session.replica), options)
  return {
    credential: { scheme: 'digest', auth: `super:${password}` },
    network: {
      closedText: `the ensemble in ${dir} has no leader`,
      resolve: (host, done) => done([host]),
      dial: (_target, listener) => {
        const [near, far] = socketPair()
        gateway.acceptLocal(far)
        process.nextTick(() => listener.onOpen())
        return channelOf(near, listener)
      },
    },
    close: async () => {
      await gateway.close()
      // Without a leader, do not wait for the session to close: it owns no ephemeral znodes.
      await session.close(session.replica.status().established ? {} : { timeout: 0 })
    },
  }
}

function socketPair(): readonly [Socket, Socket] {
  const [near, far] = [new SocketEnd(), new SocketEnd()]
  near.other = far
  far.other = near
  // The casts are safe, because the client and the gateway use only streams' methods and
  // `setNoDelay`.
  return [near as Duplex as Socket, far as Duplex as Socket]
}

/**
 * One end of an in-memory connection. As with a real socket, the other end receives the data in a
 * later tick of the event loop.
 */
class SocketEnd extends Duplex {
  other: SocketEnd | undefined
  #isEnded: boolean = false

  constructor() {
    super({ allowHalfOpen: false })
  }

  setNoDelay(): this {
    return this
  }

  override _read(): void {
    // The other end pushes its bytes when it has some.
  }

  override _write(chunk: Uint8Array, _encoding: string, done: () => void): void {
    setImmediate(() => {
      if (!this.#isEnded) this.other?.push(Buffer.from(chunk))
      done()
    })
  }

  override _final(done: () => void): void {
    this.#end()
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#end()
    done(error)
  }

  #end(): void {
    if (!this.#isEnded) this.other?.push(null)
    this.#isEnded = true
  }
}
