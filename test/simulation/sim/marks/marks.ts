/** The marks of one run. Passes each event to every group of marks, and counts their hits. */
import type { Zxid } from '../../../../lib/core/protocol/zxid.js'
import type { Effect } from '../../../../lib/core/replica/effect.js'
import type { Input } from '../../../../lib/core/replica/input.js'
import type { Process } from '../../../../lib/testing/process.js'
import type { ViewHost } from '../../../../lib/testing/view-host.js'
import type { World } from '../../../../lib/testing/world.js'
import type { SnapshotTail } from '../../../../lib/core/tree/record.js'
import type { RemoteEnd } from '../../../../lib/app/view/gateway-port.js'
import type { Txn } from '../../../../lib/core/tree/txn.js'
import type { Entry } from '../../../../lib/core/zab/entry.js'
import type { Decided } from '../decided.js'
import type { Observation } from '../observation.js'
import { DirectMarks } from './direct-marks.js'
import { ElectionMarks } from './election-marks.js'
import { LeaderMarks } from './leader-marks.js'
import { MemberMarks } from './member-marks.js'
import { RemoteMarks } from './remote-marks.js'
import { RequestMarks } from './request-marks.js'
import { RestartMarks } from './restart-marks.js'
import { SnapshotMarks } from './snapshot-marks.js'
import { Standing } from './standing.js'
import { SynchronizationMarks } from './synchronization-marks.js'
import { MARKS } from './table.js'
import type { MarkName } from './table.js'
import { ViewMarks } from './view-marks.js'
import type { Setting, Step, Watcher } from './watcher.js'

export class Marks {
  readonly counts: Map<MarkName, number> = new Map()
  readonly #setting: Setting
  readonly #watchers: readonly Watcher[]
  readonly #remote: RemoteMarks
  readonly #standings = new WeakMap<Process, Standing>()
  readonly #positions = new WeakMap<ViewHost, Zxid>()

  constructor(world: World, decided: Decided) {
    const setting: Setting = {
      world,
      decided,
      hit: (mark) => this.#hit(mark),
    }
    this.#setting = setting
    this.#remote = new RemoteMarks(setting)
    this.#watchers = [
      new SynchronizationMarks(setting),
      new ElectionMarks(setting),
      new LeaderMarks(setting),
      new SnapshotMarks(setting),
      new RestartMarks(setting),
      new RequestMarks(setting),
      new ViewMarks(setting),
      new DirectMarks(setting),
      new MemberMarks(setting),
      this.#remote,
    ]
  }

  stepped(process: Process, input: Input, effects: readonly Effect[]): void {
    const { loaded } = process.replica
    // A replica has no state to inspect while it reloads.
    if (loaded === undefined) return
    const before = this.#standingOf(process)
    const { role } = loaded.zab
    const step: Step = { process, input, effects, loaded, role, before }
    const isLeft = before.role !== undefined && before.role !== role
    for (const watcher of this.#watchers) {
      watcher.stepped(step)
      if (isLeft) watcher.left(step)
    }
    for (const effect of effects) this.#executed(step, effect)
    before.update(this.#setting.world.now, loaded, input, effects)
  }

  processEnded(process: Process): void {
    const { loaded } = process.replica
    if (loaded === undefined) return
    const before = this.#standingOf(process)
    for (const watcher of this.#watchers) watcher.ended(process, loaded, before)
  }

  decided(entry: Entry<Txn>): void {
    for (const watcher of this.#watchers) watcher.decided(entry)
  }

  snapshotTaken(process: Process, tail: SnapshotTail): void {
    for (const watcher of this.#watchers) watcher.snapshotTaken(process, tail)
  }

  established(process: Process, epoch: number): void {
    for (const watcher of this.#watchers) watcher.established(process, epoch)
  }

  viewAdvanced(view: ViewHost): void {
    const from = this.#positions.get(view) ?? 0
    this.#positions.set(view, view.position)
    for (const watcher of this.#watchers) watcher.viewAdvanced(view, from)
  }

  observed(observation: Observation): void {
    for (const watcher of this.#watchers) watcher.observed(observation)
  }

  connectionEnded(view: number, position: Zxid, reason: RemoteEnd, unsettled: number): void {
    this.#remote.connectionEnded(view, position, reason, unsettled)
  }

  finished(): void {
    for (const watcher of this.#watchers) watcher.finished()
  }

  /** Counts a hit of the mark. The first one appears in the trace. */
  #hit(mark: MarkName): void {
    const times = this.counts.get(mark) ?? 0
    this.counts.set(mark, times + 1)
    if (times > 0) return
    const { trace, now } = this.#setting.world
    trace.add(now, 'mark', [], () => `~~~ ${mark}: ${MARKS[mark]}`)
  }

  #executed(step: Step, effect: Effect): void {
    if (effect.kind === 'send') {
      for (const watcher of this.#watchers) watcher.sent(step, effect.link, effect.message)
    } else if (effect.kind === 'persist') {
      for (const watcher of this.#watchers) watcher.wrote(step, effect.writes)
    }
  }

  #standingOf(process: Process): Standing {
    const known = this.#standings.get(process)
    if (known !== undefined) return known
    const standing = new Standing()
    this.#standings.set(process, standing)
    return standing
  }
}
