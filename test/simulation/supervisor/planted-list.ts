/**
 * Bugs in the supervisor, as edits of the compiled code. The type demands one for each invariant.
 */
import type { Change } from '../plant.js'
import type { Invariant } from './invariants.js'

type Bug = readonly [bug: string, file: string, from: string, to: string]

const BUGS: Record<Invariant, readonly [Bug, ...Bug[]]> = {
  replaced: [
    [
      'a reload accepts hung processes',
      'replacements',
      'Infinity && worker.isHung',
      'Infinity && false',
    ],
    [
      'a reload accepts recent processes',
      'replacements',
      '&& worker.startedAt >= start',
      '&& worker.startedAt >= start - 5000',
    ],
  ],
  count: [
    ['a successor is never restarted', 'supervised-worker', 'this.#predecessor = undefined;', ''],
  ],
  progress: [['a blocked process is never killed', 'termination', 'this.#child.kill();', '']],
  close: [
    ['a close waits for long jobs', 'pool', 'this.limitDrains(0);', ''],
    ['a close leaves a timer', 'supervisor', 'this.#cancelChecks();', ''],
  ],
  majority: [
    ['a takeover ignores the voters', 'replacements', 'this.#canSpare(worker, 0) ?', 'true ?'],
    [
      'a takeover ignores a scaling',
      'replacements',
      'pool.stoppingVoterBeside(worker)',
      'undefined',
    ],
    ['a scaling ignores a reload', 'pool', 'this.stoppingVoterBeside(worker)', 'undefined'],
  ],
  takeover: [
    [
      'a successor has no probation',
      'replacements',
      '!successor.hasPassedProbation',
      "successor.state !== 'ready'",
    ],
    [
      'a successor may close its port',
      'replacements',
      'this.#outageOf(successor) !== undefined',
      'false',
    ],
    ['a blocked successor takes over', 'replacements', 'await this.#ping(successor, wait);', ''],
  ],
  readiness: [
    [
      'a port counts as an announcement',
      'supervised-worker',
      'return this.#hasSentReady ||',
      'return this.#isListening ||',
    ],
  ],
  'cut-off': [
    ['the last heartbeat is ignored', 'termination', '(heartbeat?.cutOff)', '(undefined)'],
    ['a kill counts as a clean exit', 'termination', "death.signal === 'SIGTERM'", 'death.signal'],
  ],
  drain: [
    [
      'the drain ends too early',
      'termination',
      'machine.after(drainMs,',
      'machine.after(drainMs / 2,',
    ],
  ],
  hang: [
    ['silence between heartbeats counts', 'watchdog', ' - HEARTBEAT_MS,', ' + HEARTBEAT_MS,'],
    [
      'the hang timeout is ignored',
      'supervised-worker',
      'blockedMs >= this.#toleratedBlockMs',
      'false',
    ],
  ],
  health: [['a repaired release stays sick', 'pool', 'history.onReloaded();', ';']],
  ports: [
    ['ports stay open unasked', 'supervisor', 'this.#context.settings.keepsPorts', 'true'],
    ['only the previous group counts', 'supervisor', 'slice(0, index)', 'slice(index - 1, index)'],
  ],
  reachable: [
    ['a closed port is not noticed', 'health', 'pool.outageOf(worker)', 'undefined'],
    ['a crash forgets the ports', 'expected-ports', 'this.#former = this.own;', ';'],
  ],
  restartable: [
    [
      'a first start has no time to load',
      'supervised-worker',
      '< readyMs ? Infinity',
      '< 0 ? Infinity',
    ],
    [
      'a reload has more time to load',
      'supervised-worker',
      'if (this.#hasLoaded)',
      'if (this.#hasLoaded && this.wasReady)',
    ],
  ],
  memory: [
    ['an overlap does not check the memory', 'replacements', 'this.overlapWarning()', 'undefined'],
  ],
}

export const PLANTED: readonly (Change & { invariant: string; bug: string })[] = Object.entries(
  BUGS,
).flatMap(([invariant, bugs]) =>
  bugs.map(([bug, file, from, to]) => {
    return { invariant, bug, file: `cluster/supervisor/${file}.js`, edits: [[from, to]] }
  }),
)
