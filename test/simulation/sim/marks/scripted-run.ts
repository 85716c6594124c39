/**
 * A small run whose faults come from a script. Its workload and checkers are those of a random run.
 */
import type { Message } from '../../../../lib/core/replica/message.js'
import type { Machine } from '../../../../lib/testing/machine.js'
import { Trace } from '../../../../lib/testing/trace.js'
import { runCalm } from '../calm-phase.js'
import { Experiment } from '../experiment.js'
import type { Ambush } from '../faults/ambush.js'
import { Faults } from '../faults/injector.js'
import { drawOptions } from '../options.js'
import type { SimOptions } from '../options.js'
import { unrestOf } from '../standings.js'

export interface Scenario {
  readonly options?: Partial<SimOptions>
  readonly bounds?: Partial<SimOptions['bounds']>
  readonly mix?: Partial<SimOptions['workload']['mix']>
  /** Begins when the ensemble has a leader and has decided some txns. */
  readonly script: (run: ScriptedRun, leader: Machine) => Promise<void>
}

/** The limit of every wait, in virtual time. A script continues after it. */
const PATIENCE_MS = 30_000
/** The workload stops after this many txns, because watches that write can trigger each other. */
const DECIDED_MAX = 1000

/** Fixes the options that scripts depend on. The seed draws the others. */
function optionsOf(seed: number, { options, bounds, mix }: Scenario): SimOptions {
  const drawn = drawOptions(seed)
  const large = { logBytesBeforeSnapshot: 1e6, learnerWindowBytes: 1e6, counterMax: 1e6 }
  return {
    ...drawn,
    size: 3,
    observers: 0,
    voterChanges: 0,
    leavesOne: false,
    bounds: { ...drawn.bounds, ...large, outstandingProposalsMax: 1000, ...bounds },
    networkLatencyMs: 1,
    diskLatencyMs: 3,
    sessionTimeoutsMs: [3000],
    sessionsPerView: 1,
    viewsPerProcess: 1,
    burstEveryMs: 50,
    burstMax: 3,
    pipelineMax: 30,
    workload: { ...drawn.workload, mix: { ...drawn.workload.mix, ...mix }, storm: 0 },
    remotes: { ...drawn.remotes, count: 0 },
    ...options,
  }
}

export class ScriptedRun extends Experiment {
  /** Plays the script and heals all faults. Then the ensemble must come to rest. */
  static async play(seed: number, scenario: Scenario): Promise<ScriptedRun> {
    const run = new ScriptedRun(optionsOf(seed, scenario), new Trace())
    const { world } = run
    for (const machine of world.machines) world.start(machine)
    await run.until(() => run.decided.entries.length > 30)
    const [leader] = run.leaders
    if (leader !== undefined) await scenario.script(run, leader)
    new Faults(run, world.random('faults')).heal()
    await run.wait(500)
    run.isIdle = true
    // The readers' last syncs must end too, and `unrestOf` does not report them.
    await run.wait(100)
    await run.until(() => unrestOf(run).next().done === true)
    run.observe({ kind: 'rest', afterMs: PATIENCE_MS, standings: [...unrestOf(run)] })
    if (run.violation !== undefined) return run
    await runCalm(run, PATIENCE_MS)
    run.inspector.rested(world.processes)
    run.observe({ kind: 'quiet', liveSessions: run.liveSessions })
    return run
  }

  override applied(...args: Parameters<Experiment['applied']>): void {
    super.applied(...args)
    if (this.decided.entries.length > DECIDED_MAX) this.isIdle = true
  }

  /** The machines whose replicas are established leaders. */
  get leaders(): Machine[] {
    return this.world.machines.filter(
      ({ process }) => process?.replica.loaded?.proposer !== undefined,
    )
  }

  others(machine: Machine): Machine[] {
    return this.world.machines.filter((each) => each !== machine)
  }

  async wait(ms: number): Promise<void> {
    await this.scheduler.runUntil(this.now + ms)
  }

  async until(isDone: () => boolean): Promise<void> {
    await this.scheduler.runUntil(
      this.now + PATIENCE_MS,
      () => this.violation !== undefined || isDone(),
    )
  }

  /** Waits until a replica has handled a message of that kind, and returns its machine. */
  async receiverOf(kind: Message['kind']): Promise<Machine | undefined> {
    let receiver: Machine | undefined
    const ambush: Ambush = ({ machine }, input) => {
      if (input.kind === 'message' && input.message.kind === kind) receiver ??= machine
    }
    this.ambushes.add(ambush)
    await this.until(() => receiver !== undefined)
    this.ambushes.delete(ambush)
    return receiver
  }

  /** Holds back all messages from and to the machine, until `unblockAll` or the healing. */
  isolate(machine: Machine): void {
    for (const { id } of this.others(machine)) {
      this.world.network.block(machine.id, id)
      this.world.network.block(id, machine.id)
    }
  }
}
