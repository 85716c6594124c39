/** Bugs to plant in the recipes (planted.ts). Each is a change of the compiled code. */
import { DATA_PLANTED } from './planted-data.js'
import { MESSAGES_PLANTED } from './planted-messages.js'
import { OUTCOMES_PLANTED } from './planted-outcomes.js'
import { QUEUE_PLANTED } from './planted-queue.js'
import { QUEUE_SCHEDULES_PLANTED } from './planted-queue-schedules.js'
import { STORE_PLANTED } from './planted-store.js'

export interface PlantedBug {
  readonly name: string
  /** The recipe whose property must fail. */
  readonly recipe: string
  /** The mistake, in words. */
  readonly bug: string
  /** The compiled file, relative to lib/recipes. */
  readonly file: string
  /** Texts that occur once in that file, and their replacements. */
  readonly edits: readonly (readonly [from: string, to: string])[]
}

export const PLANTED: readonly PlantedBug[] = [
  {
    name: 'lease-ignored',
    recipe: 'lock',
    bug: 'a lock counts as held while its znode exists, even after the lease has lapsed',
    file: 'common/ownership.js',
    edits: [['this.#session.alive && this.#isThere', 'this.#isThere']],
  },
  {
    name: 'delete-then-let-go',
    recipe: 'lock',
    bug: '`held` stays true after a release until the deletion is answered',
    file: 'common/ownership.js',
    edits: [
      [
        'this.surrender();\n        return this.#deleteZnode();',
        'return this.#deleteZnode().then(() => void this.surrender());',
      ],
    ],
  },
  {
    name: 'sort-by-name',
    recipe: 'lock',
    bug: 'contenders are sorted by their whole names',
    file: 'common/contenders.js',
    edits: [['left.sequence - right.sequence', '(left.name < right.name ? -1 : 1)']],
  },
  {
    name: 'one-further',
    recipe: 'lock',
    bug: 'the second contender is admitted together with the first',
    file: 'locks/wait-queue.js',
    edits: [['count === 0 ||', 'count <= 1 ||']],
  },
  {
    name: 'token-of-session',
    recipe: 'lock',
    bug: 'the fencing token is the session’s id',
    file: 'common/ownership.js',
    edits: [['token = czxid', 'token = session.id']],
  },
  {
    name: 'abort-leaves-znode',
    recipe: 'lock',
    bug: 'a wait that is aborted leaves its znode',
    file: 'locks/waiting.js',
    edits: [
      ["deleteOwn(session, path).catch(ignoring('leave a wait queue'))", 'void [session, path]'],
    ],
  },
  {
    name: 'create-aborted',
    recipe: 'lock',
    bug: 'the znode of an aborted create is not deleted',
    file: 'common/contender-znodes.js',
    edits: [
      ["deleteOwn(options.session, contender.path).catch(ignoring('leave a wait queue'));", ''],
    ],
  },
  {
    name: 'abort-leaves-watch',
    recipe: 'lock',
    bug: 'a wait leaves its watch',
    file: 'locks/replica-wait-queue.js',
    edits: [['this.#dropReference?.();', '']],
  },
  {
    name: 'turn-without-lease',
    recipe: 'lock',
    bug: 'a contender that is admitted during a lapse of its lease does not check again afterwards',
    file: 'common/wait-for.js',
    edits: [['stops.push(onAliveChange(session, wake));', '']],
  },
  {
    name: 'shared-release-lost',
    recipe: 'lock-per-key',
    bug: 'releases that share a write leave their znodes',
    file: 'common/contender-znodes.js',
    edits: [['[op.delete(path)]', '[op.check(path)]']],
  },
  {
    name: 'lapse-unheard',
    recipe: 'leader-election',
    bug: 'a leader ignores the `lapse` event of its session',
    file: 'common/session-lifecycle.js',
    edits: [["session.on('lapse', callback)", 'void 0']],
  },
  {
    name: 'signal-after-resigning',
    recipe: 'leader-election',
    bug: 'the signal of a leader that resigns is aborted too late',
    file: 'locks/leader-election.js',
    edits: [
      [
        'ending.abort(isResigning ? resigned : ownership.whyNotHeld())',
        'setTimeout(() => ending.abort(isResigning ? resigned : ownership.whyNotHeld()), 0)',
      ],
    ],
  },
  {
    name: 'everybody-first',
    recipe: 'leader-election',
    bug: 'a candidate that comes while others wait leads at once',
    file: 'locks/wait-queue.js',
    edits: [['this.#waiting.push(contender);', 'this.#admitted.add(contender.name);']],
  },
  {
    name: 'readers-look-back-one',
    recipe: 'read-write-lock',
    bug: 'a reader does not wait for a writer',
    file: 'locks/read-write-lock.js',
    edits: [['isReader(next) && isReader(latest)', 'isReader(next)']],
  },
  {
    name: 'writers-pass-readers',
    recipe: 'read-write-lock',
    bug: 'a writer waits for writers only',
    file: 'locks/read-write-lock.js',
    edits: [['isReader(next) && isReader(latest)', 'isReader(latest)']],
  },
  {
    name: 'downgrade-at-the-end',
    recipe: 'read-write-lock',
    bug: 'a writer that becomes a reader goes to the end of the queue, and reads at once',
    file: 'locks/read-write-lock.js',
    edits: [
      ['{ ephemeral: true }', '{ ephemeral: true, sequential: true }'],
      ['path: reader, czxid', 'path: created.path, czxid'],
    ],
  },
  {
    name: 'one-permit-more',
    recipe: 'semaphore',
    bug: 'the semaphore grants one permit too many',
    file: 'locks/semaphore.js',
    edits: [['count < permits', 'count <= permits']],
  },
  {
    name: 'permit-once',
    recipe: 'semaphore',
    bug: 'a contender for a permit is not woken',
    file: 'locks/wait-queue.js',
    edits: [['names.push(next.name);', '']],
  },
  {
    name: 'simple-abort-leaves-znode',
    recipe: 'simple-lock',
    bug: 'the znode of an aborted create is not deleted',
    file: 'locks/simple-lock.js',
    edits: [["deleteOwn(session, path, created.czxid).catch(ignoring('release a lock'));", ';']],
  },
  {
    name: 'simple-watch-left',
    recipe: 'simple-lock',
    bug: 'a wait that ends leaves its watch',
    file: 'common/wait-for.js',
    edits: [['stops.push(waker(wake));', 'waker(wake);']],
  },
  {
    name: 'client-trusts-old-listing',
    recipe: 'lock',
    bug: 'a client’s contender that its listing does not show yet is admitted',
    file: 'locks/client-wait-queue.js',
    edits: [['sequence === 0 && check === undefined', 'this.#waitQueue.present.size === 0']],
  },
  {
    name: 'client-misses-downgrade',
    recipe: 'read-write-lock',
    bug: 'a client takes the deletion of a writer’s znode for a release',
    file: 'locks/read-write-lock.js',
    edits: [['hasDowngrade: true', 'hasDowngrade: false']],
  },
  {
    name: 'client-watches-nobody',
    recipe: 'semaphore',
    bug: 'a client that waits for a permit watches nobody',
    file: 'locks/semaphore.js',
    edits: [['before.slice(-permits)', '[]']],
  },
  {
    name: 'client-lists-once',
    recipe: 'leader-election',
    bug: 'a client does not list the candidates again when its blocker has left',
    file: 'locks/client-wait-queue.js',
    edits: [
      ['waiting > 0 && wakers.size === waiting', 'false'],
      [
        "codeOf(error) === 'NO_NODE' || codeOf(error) === 'CONNECTION_LOSS')\n            return void this.#read();",
        "codeOf(error) === 'NO_NODE') return;",
      ],
    ],
  },
  {
    name: 'job-not-told',
    recipe: 'singleton',
    bug: 'the job’s signal is not aborted when leadership is lost',
    file: 'jobs/singleton.js',
    edits: [['[leadership.signal, signal]', '[signal]']],
  },
  {
    name: 'held-until-told',
    recipe: 'singleton',
    bug: '`held` of a lost job stays true until its signal is aborted',
    file: 'jobs/singleton.js',
    edits: [['return leadership.isLeader;\n', 'return !ending.signal.aborted;\n']],
  },
  ...DATA_PLANTED,
  ...MESSAGES_PLANTED,
  ...QUEUE_PLANTED,
  ...OUTCOMES_PLANTED,
  ...QUEUE_SCHEDULES_PLANTED,
  ...STORE_PLANTED,
]
