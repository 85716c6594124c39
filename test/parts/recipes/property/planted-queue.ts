/** Bugs to plant in the queue (planted.ts). */
import type { PlantedBug } from './planted-list.js'

export const QUEUE_PLANTED: readonly PlantedBug[] = [
  {
    name: 'given-before-deleted',
    recipe: 'queue',
    bug: '`take` returns an item before its deletion is confirmed',
    file: 'queue/dequeuing/dequeue.js',
    edits: [
      [
        'await session.patient.multi([',
        'await ((ops) => void session.patient.multi(ops).catch(() => undefined))([',
      ],
    ],
  },
  {
    name: 'take-aborted',
    recipe: 'queue',
    bug: 'an abort during the deletion makes `take` lose the item',
    file: 'queue/queue.js',
    edits: [
      [
        'await take(claim, stop);',
        'await take(claim, stop); if (take === deleteItem) stop.throwIfAborted();',
      ],
    ],
  },
  {
    name: 'lock-outlives',
    recipe: 'queue',
    bug: 'the lock of an item is not ephemeral',
    file: 'queue/znodes/queue-format.js',
    edits: [["op.create(lock, '', { ephemeral: true })", "op.create(lock, '')"]],
  },
  {
    name: 'item-before-lock',
    recipe: 'queue',
    bug: 'finishing an item leaves its lock behind',
    file: 'queue/dequeuing/queue-item.js',
    edits: [[', ...unlockingOf(locked)', '']],
  },
  {
    name: 'client-takes-plainly',
    recipe: 'queue',
    bug: 'a client does not find out whether it has deleted an item',
    file: 'queue/dequeuing/dequeue.js',
    edits: [
      [
        'await session.patient.multi([',
        "await ((ops) => session.multi(ops).catch((error) => { if (session.hasWholeTree || codeOf(error) === 'NO_NODE') throw error }))([",
      ],
    ],
  },
  {
    name: 'client-keeps-aborted-lock',
    recipe: 'queue',
    bug: 'a client keeps the lock of an item that it has got after an abort',
    file: 'queue/dequeuing/dequeue.js',
    edits: [['const locked of late', 'const locked of session.hasWholeTree ? late : []']],
  },
  {
    name: 'requeue-loses',
    recipe: 'queue',
    bug: 'a requeued item is deleted and not created again',
    file: 'queue/dequeuing/queue-item.js',
    edits: [['(place), creation]', '(place)]']],
  },
  {
    name: 'delay-ignored',
    recipe: 'queue',
    bug: 'when one delayed item is due, all are',
    file: 'queue/index/delay-scheduler.js',
    edits: [['await this.#replaceUntil(now);', 'await this.#replaceUntil(now + 1e9);']],
  },
  {
    name: 'delayed-twice',
    recipe: 'queue',
    bug: 'a due item is deleted and created in two transactions',
    file: 'queue/index/delay-scheduler.js',
    edits: [
      [
        'return withReserve(',
        'if (ops.length > 2) return Promise.allSettled(ops.map((one) => this.#session.multi([one]))); return withReserve(',
      ],
    ],
  },
  {
    name: 'one-too-many',
    recipe: 'queue',
    bug: '`consume` runs one item more than its concurrency',
    file: 'queue/consuming/consume-loop.js',
    edits: [['this.#plan.concurrency -', 'this.#plan.concurrency + 1 -']],
  },
  {
    name: 'results-shifted',
    recipe: 'queue',
    bug: 'a batch gives the lock of a later item to one that the leader has skipped',
    file: 'common/batches.js',
    edits: [['let at = 0;', 'let at = 0; results = withoutChecks(results);']],
  },
  {
    name: 'retry-at-once',
    recipe: 'queue',
    bug: 'a failed item does not wait for its retry',
    file: 'queue/znodes/queue-format.js',
    edits: [['failures <= 0 ||', 'true ||']],
  },
  {
    name: 'requeue-frees-id',
    recipe: 'queue',
    bug: 'an item that is put back at the end loses its id',
    file: 'queue/dequeuing/queue-item.js',
    edits: [
      [
        'itemCreation(session, queue, item,',
        'itemCreation(session, queue, { ...item, idMarker: undefined },',
      ],
      [
        '(place), creation]',
        '(place), ...markerDeletions(queue, { idMarker: item.idMarker }), creation]',
      ],
    ],
  },
  {
    name: 'dead-letter-keeps-id',
    recipe: 'queue-ids',
    bug: 'a dead letter does not free its id',
    file: 'queue/dequeuing/queue-item.js',
    edits: [
      [
        '...removalWithMarkersOf(locked),\n',
        "...removalWithMarkersOf(locked).filter(({ path }) => !path.includes('/id=')),\n",
      ],
    ],
  },
  {
    name: 'cancel-running',
    recipe: 'queue',
    bug: '`cancel` takes every lock for that of an item that awaits a retry',
    file: 'queue/management/item-changes.js',
    edits: [['return isParkingLock(stat) ?', 'return true ?']],
  },
  {
    name: 'cancel-spares-retry',
    recipe: 'queue',
    bug: '`cancel` takes an item that awaits a retry for a running one',
    file: 'queue/management/item-changes.js',
    edits: [['const paths = [', 'if (stats.at(-1)) return undefined; const paths = [']],
  },
  {
    name: 'cancel-misses-consumer',
    recipe: 'queue',
    bug: '`cancel` does not notice a lock that is newer than its read',
    file: 'queue/management/item-changes.js',
    edits: [['[...deletions, ...unlockedCheck(queue, item)]', 'deletions']],
  },
  {
    name: 'put-overtakes-cancel',
    recipe: 'queue',
    bug: 'a put does not wait for an earlier `cancel` of its id',
    file: 'queue/producing/call-order.js',
    edits: [['return call === undefined;', 'return true;']],
  },
  {
    name: 'line-by-name',
    recipe: 'queue',
    bug: 'the items of a key are ordered by the names of their markers',
    file: 'queue/index/markers.js',
    edits: [['left.czxid - right.czxid', 'left.name < right.name ? -1 : 1']],
  },
  {
    name: 'requeue-leaves-line',
    recipe: 'queue',
    bug: 'an item that is put back at the end goes behind the others of its key',
    file: 'queue/dequeuing/queue-item.js',
    edits: [
      [
        '(place), creation]',
        "(place), ...markerDeletions(queue, item).flatMap((one) => [one, op.create(one.path, '')]), creation]",
      ],
    ],
  },
  {
    name: 'puts-by-folder',
    recipe: 'queue',
    bug: 'the persistent and the temporary puts of a session do not wait for each other',
    file: 'queue/producing/put-pipeline.js',
    edits: [
      [
        'all.ensure(session, queue, make)',
        'all.ensure(session, queue, make, `${item.isTemporary}`)',
      ],
    ],
  },
  {
    name: 'pause-before-lock',
    recipe: 'queue',
    bug: 'a consumer looks for the pause only before its lock',
    file: 'queue/index/claim.js',
    edits: [['!this.index.isPaused && ', '']],
  },
  {
    name: 'success-removes-replacement',
    recipe: 'queue',
    bug: 'a job removes its item although that was replaced',
    file: 'queue/dequeuing/queue-item.js',
    edits: [
      [
        '...removalWithMarkersOf(locked), ...unlockingOf(locked)',
        '...removalWithMarkersOf({ ...locked, marker: undefined }), op.delete(locked.lock)',
      ],
    ],
  },
  {
    name: 'retry-without-permit',
    recipe: 'queue',
    bug: 'only first attempts need a permit',
    file: 'queue/consuming/consume-loop.js',
    edits: [['this.#throttle && item.held', 'this.#throttle && item.held && item.attempt === 1']],
  },
  {
    name: 'retry-all-stops',
    recipe: 'queue',
    bug: '`retryAll` ends at a repeated id',
    file: 'queue/management/bulk-changes.js',
    edits: [['batch.unshift(...refused);', "if (results.includes('skipped')) break;"]],
  },
  {
    name: 'revived-and-dead',
    recipe: 'queue',
    bug: 'a revived item stays a dead letter',
    file: 'queue/management/dead-letter.js',
    edits: [['...deadLetterDeletion(path, child !== undefined),', '']],
  },
  {
    name: 'repeats-first',
    recipe: 'queue',
    bug: 'repeats keep their place, however long a first attempt waits',
    file: 'queue/index/free-items.js',
    edits: [['starves(persistent) || starves(temporary)', 'false']],
  },
  {
    name: 'oldest-repeat-first',
    recipe: 'queue',
    bug: 'repeats go by their age, however long one waits',
    file: 'queue/index/free-items.js',
    edits: [['this.isStarving(longest) ? longest : repeat', 'repeat']],
  },
  {
    name: 'turns-at-once',
    recipe: 'queue',
    bug: 'first attempts and repeats alternate although nothing starves',
    file: 'queue/index/free-items.js',
    edits: [['STARVING_MS = 2000', 'STARVING_MS = 0']],
  },
  {
    name: 'put-passes-replacement',
    recipe: 'queue',
    bug: 'a put does not wait for a replacement with its key',
    file: 'queue/producing/call-order.js',
    edits: [['this.#byKey = this.join(keyPrefix);', ';']],
  },
  {
    name: 'unlike-replacements-merged',
    recipe: 'queue',
    bug: 'replacements with different options are merged',
    file: 'queue/producing/call-order.js',
    edits: [[' && kindOf(item) === kindOf(this.#item)', '']],
  },
  {
    name: 'requeue-delay-kept',
    recipe: 'queue',
    bug: 'a replacement keeps the delay of `requeue`',
    file: 'queue/management/item-changes.js',
    edits: [[' || metadata.requeued', '']],
  },
  {
    name: 'pause-shortened',
    recipe: 'queue',
    bug: 'a short timed pause replaces a long one',
    file: 'queue/index/pauses.js',
    edits: [['pause.restMs >= durationMs || ', '']],
  },
]
