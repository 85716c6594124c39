/** Rare states of disks: their content at a start, their losses, and how the member rejoins. */
import type { LoadedReplica } from '../../../../lib/core/replica/loaded-replica.js'
import type { Recovered } from '../../../../lib/core/replica/load.js'
import type { Process } from '../../../../lib/testing/process.js'
import type { Txn } from '../../../../lib/core/tree/txn.js'
import type { Entry } from '../../../../lib/core/zab/entry.js'
import { Leading } from '../../../../lib/core/zab/leading.js'
import { Watcher } from './watcher.js'
import type { Step } from './watcher.js'

export class RestartMarks extends Watcher {
  readonly #closing = new WeakSet<Process>()
  readonly #known = new WeakSet<Process>()
  /** The replicas that wait for a leader's snapshot. */
  readonly #wrong = new WeakSet<LoadedReplica>()

  override stepped(step: Step): void {
    const { process, input, effects, loaded } = step
    if (input.kind === 'start') {
      if (this.#known.has(process)) this.#loadedAgain(step)
      else this.#started(process, input.recovered)
      this.#known.add(process)
    }
    if (this.#wrong.has(loaded) && !loaded.history.needsSnapshot) this.#refilled(process, loaded)
    if (input.kind === 'close') this.#closing.add(process)
    if (input.kind !== 'message' || input.message.kind !== 'oldCopy') return
    const isRecognized = effects.some((effect) => effect.kind === 'closeLink')
    if (isRecognized) this.setting.hit('old-copy-recognized')
  }

  override ended(process: Process, loaded: LoadedReplica): void {
    const { hit } = this.setting
    const isGone = process.gone[0] === 1
    // The replica has ended before the kill: it was closed, or its storage has failed.
    if (!isGone) return
    if (this.#closing.has(process)) return hit('closed')
    hit(loaded.zab.role instanceof Leading ? 'storage-failed-leader' : 'storage-failed-follower')
  }

  override decided({ txn: { body } }: Entry<Txn>): void {
    if (body.kind === 'register' && body.vote) this.setting.hit('vote-regained')
    if (body.kind === 'register' && body.closed.length > 0) this.setting.hit('register-closes')
  }

  #loadedAgain({ process: { machine }, loaded, before }: Step): void {
    const { hit } = this.setting
    if (loaded.history.needsSnapshot) this.#wrong.add(loaded)
    else if (machine.disk.wrongTxns.length === 0)
      hit(before.role instanceof Leading ? 'storage-refused-leader' : 'storage-refused-follower')
    else if (!machine.isWrong(loaded.history)) hit('garbled-txn-forgotten')
  }

  #refilled({ incarnationKey }: Process, loaded: LoadedReplica): void {
    this.#wrong.delete(loaded)
    this.setting.hit('refilled')
    const origins = [...loaded.tree.sessions.values()].map(({ origin }) => origin)
    const hasSessions = origins.some((origin) => origin.incarnationKey === incarnationKey)
    if (hasSessions) this.setting.hit('refilled-with-sessions')
  }

  #started({ machine }: Process, recovered: Recovered): void {
    const { world, decided, hit } = this.setting
    const { meta, base, entries, snapshot, incarnation } = recovered
    if (meta.acceptedEpoch > meta.currentEpoch) hit('start-promised-not-adopted')
    const last = entries.at(-1)?.zxid ?? base
    const end = snapshot?.tail.end ?? 0
    if (snapshot !== undefined && last > end) hit('start-snapshot-and-log')
    if (snapshot !== undefined && end > snapshot.tail.start) hit('start-fuzzy-snapshot')
    if (snapshot !== undefined && last === end) hit('start-snapshot-alone')
    if (world.options.size === 1 && incarnation > 1 && last > 0) hit('start-single-member')
    if (recovered.damage !== undefined) hit('start-damaged')
    if (incarnation === 1 && decided.last !== undefined) hit('start-wiped')
    if (last > (decided.last?.zxid ?? 0) && machine.disk.meta.voter) hit('start-undecided-tail')
  }
}
