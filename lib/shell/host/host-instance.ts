/**
 * Executes the effects that only an *instance* has (a member that finds the others by the option
 * `discover`): address lookups, probes and calls of the archive. Passes their results to the
 * replica as inputs.
 */
import { reasonOf } from '../../core/base/kind.js'
import type { InstanceEffect, InstanceInput } from '../../core/replica/instance/events.js'
import { wallMs } from '../time/real-time.js'
import type { Transport } from '../transport/transport.js'
import { rmSync } from '../platform/files.js'
import type { HostOptions } from './host-options.js'
import { loadBackup } from './load-backup.js'

export class HostInstance {
  readonly #options: Pick<HostOptions, 'lookUp' | 'askArchive' | 'warn'>
  readonly #transport: Transport
  readonly #enqueue: (input: InstanceInput) => void
  readonly #fail: HostOptions['failed']
  /** The callbacks of the pending calls of `revive`, oldest first. */
  readonly #revivals: ((refusal: string | undefined) => void)[] = []
  #left: Promise<void> | undefined
  #onLeft: (() => void) | undefined
  #isOver = false

  constructor(
    options: Pick<HostOptions, 'lookUp' | 'askArchive' | 'warn'>,
    transport: Transport,
    enqueue: (input: InstanceInput) => void,
    fail: HostOptions['failed'],
  ) {
    this.#fail = fail
    this.#options = options
    this.#transport = transport
    this.#enqueue = enqueue
  }

  /**
   * Hands over the vote and the leadership. Resolves when that is done, no other member can take
   * them, or the replica has stopped.
   */
  leave(): Promise<void> {
    if (this.#isOver) return Promise.resolve()
    this.#left ??= new Promise((resolve) => {
      this.#onLeft = resolve
      this.#enqueue({ kind: 'leave' })
    })
    return this.#left
  }

  /**
   * Makes this replica the only voter. Resolves with `undefined` on success, and otherwise with the
   * reason for the refusal.
   */
  revive(): Promise<string | undefined> {
    if (this.#isOver) return Promise.resolve('it has ended')
    if (this.#revivals.length > 0) return Promise.resolve('it is being revived already')
    this.#enqueue({ kind: 'revive' })
    return new Promise((resolve) => this.#revivals.push(resolve))
  }

  close(): void {
    this.#isOver = true
    this.#onLeft?.()
    for (const resolve of this.#revivals.splice(0)) resolve('it has ended')
  }

  execute(effect: InstanceEffect): void {
    switch (effect.kind) {
      case 'lookUp':
        return void this.#options.lookUp?.().then(
          (addresses) => this.#enqueue({ kind: 'listed', addresses }),
          (error: unknown) =>
            this.#enqueue({ kind: 'listed', addresses: [], failure: reasonOf(error) }),
        )
      case 'probe':
        return void this.#transport.probe?.(effect.address).then((result) => {
          return this.#enqueue({
            kind: 'descriptor',
            address: effect.address,
            descriptor: undefined,
            ...result,
          })
        })
      case 'askArchive':
        return void this.#askArchive(effect.isFirst)
      case 'dial':
        return this.#transport.setPeers(
          new Map(Array.from(effect.peers, ([id, address]) => [id, [address]])),
        )
      case 'warn':
        return this.#options.warn?.(effect.text)
      case 'left':
        return this.#onLeft?.()
      case 'revived':
        return this.#revivals.shift()?.(effect.refusal)
    }
  }

  /** Never rejects. */
  async #askArchive(isFirst: boolean): Promise<void> {
    const answer = await this.#options.askArchive?.(isFirst)
    if (answer === undefined || this.#isOver) return
    if (answer.kind === 'fail') return this.#fail(answer.code, answer.reason)
    if (answer.kind !== 'restore') return this.#enqueue({ kind: 'archive', verdict: answer })
    try {
      const { restoration } = await loadBackup(answer.file).finally(() => rmSync(answer.file))
      restoration.endSessions(wallMs(), answer.epoch)
      const verdict = { ...answer, kind: 'restored', tree: restoration.tree } as const
      this.#enqueue({ kind: 'archive', verdict })
    } catch (error) {
      this.#fail('DAMAGED', `the archive's newest backup cannot be restored: ${reasonOf(error)}`)
    }
  }
}
