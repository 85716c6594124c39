/** A copy on a real link to the simulated gateways, without a session object around it. */
import { Copy } from '../../../lib/client/copy/copy.js'
import type { Source } from '../../../lib/client/copy/copy.js'
import type { ReadRequest } from '../../../lib/client/copy/round.js'
import { Link } from '../../../lib/client/link/link.js'
import { ERRNO } from '../../../lib/core/protocol/error-code.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import type { Gateways } from '../../simulation/clients/gateways.js'

export class Copier {
  readonly machine: ClientMachine
  readonly copy: Copy
  /** All requests of the copy. */
  readonly requests: ReadRequest[] = []
  /** The number of watches that the copy holds in the present session. */
  watches = 0
  /** Makes the server seem to refuse these. */
  refuses: { read?: (request: ReadRequest) => boolean; watches?: boolean } = {}
  link: Link
  readonly #gateways: Gateways

  constructor(gateways: Gateways) {
    this.#gateways = gateways
    this.machine = new ClientMachine(gateways, 'copier')
    this.copy = new Copy(this.machine)
    this.link = this.#open()
  }

  /** Abandons the session, and continues in a new one. */
  renew(): void {
    void this.link.close(0)
    this.link = this.#open()
  }

  /** Resolves when the copy shows all that was committed before the call. */
  async current(): Promise<void> {
    for (;;) {
      const zxid = await new Promise((resolve) => this.sync(resolve))
      if (zxid !== undefined) return
      await new Promise<void>((resolve) => this.machine.setTimer(5, resolve))
    }
  }

  /**
   * @param done Gets the zxid of a sync when the copy has caught up with it; `undefined` if the
   *   sync has failed.
   */
  sync(done: (zxid: number | undefined) => void): void {
    if (!this.link.isConnected) return done(undefined)
    this.link.send({ kind: 'sync', path: '/' }, (reply) => {
      if (reply === undefined) done(undefined)
      else this.copy.whenCurrent(() => done(Number(reply.zxid)))
    })
  }

  #open(): Link {
    const { machine, copy } = this
    const { servers } = this.#gateways
    const link = new Link(
      {
        servers,
        network: machine,
        clock: machine,
        random: machine.random,
        sessionTimeoutMs: 30_000,
      },
      {
        onConnected: () => copy.onConnected(),
        onDisconnected: () => copy.onDisconnected(),
        onEnd: () => this.renew(),
        onEvent: (event) => copy.onEvent(event),
      },
    )
    this.watches = 0
    copy.attach(this.#sourceOf(link))
    return link
  }

  #sourceOf(link: Link): Source {
    return {
      get isConnected() {
        return link.isConnected
      },
      send: (request, receiver) => {
        this.requests.push(request)
        const refusal = { err: ERRNO.BAD_ARGUMENTS, body: undefined }
        const isRefused = this.refuses.read?.(request) === true
        link.send(request, (reply) =>
          receiver(reply && isRefused ? { ...reply, ...refusal } : reply),
        )
      },
      watches: {
        add: (path, mode, done) => {
          if (this.refuses.watches === true)
            return void this.machine.setTimer(0, () => done(WIRE_ERROR.THROTTLED_OP))
          this.watches += 1
          link.watches.add(path, mode, done)
        },
        remove: (path, mode) => {
          this.watches -= 1
          link.watches.remove(path, mode)
        },
      },
    }
  }
}
