/** Bugs to plant in a queue's ids, in keys, and in the calls that manage it (planted.ts). */
import type { PlantedBug } from './planted-list.js'

export const TAGS_PLANTED: readonly PlantedBug[] = [
  {
    name: 'requeue-frees-id',
    recipe: 'queue-ids',
    bug: 'an item that is put back at the end loses its id',
    file: 'queue/taking/queue-item.js',
    edits: [
      [
        'itemCreation(session, queue, item,',
        'itemCreation(session, queue, { ...item, idTag: undefined },',
      ],
      ['(place), creation]', '(place), ...tagDeletions(queue, { idTag: item.idTag }), creation]'],
    ],
  },
  {
    name: 'dead-letter-keeps-id',
    recipe: 'queue-ids',
    bug: 'a dead letter does not free its id',
    file: 'queue/taking/queue-item.js',
    edits: [
      [
        '...departureOf(place),',
        "...departureOf(place).filter(({ path }) => !path.includes('/id=')),",
      ],
    ],
  },
  {
    name: 'cancel-running',
    recipe: 'queue-cancel',
    bug: '`cancel` takes every lock for that of an item that awaits a retry',
    file: 'queue/managing/item-changes.js',
    edits: [['return isKept(stat) ?', 'return true ?']],
  },
  {
    name: 'cancel-spares-retry',
    recipe: 'queue-cancel',
    bug: '`cancel` takes an item that awaits a retry for a running one',
    file: 'queue/managing/item-changes.js',
    edits: [['const paths = [', 'if (stats.at(-1)) return undefined; const paths = [']],
  },
  {
    name: 'cancel-misses-taker',
    recipe: 'queue-cancel',
    bug: '`cancel` does not notice a lock that is newer than its read',
    file: 'queue/managing/item-changes.js',
    edits: [['[...deletions, ...unlockedCheck(queue, item)]', 'deletions']],
  },
  {
    name: 'put-overtakes-cancel',
    recipe: 'queue-cancel',
    bug: 'a put does not wait for an earlier `cancel` of its id',
    file: 'queue/putting/queue-order.js',
    edits: [['append(cancels, place, idTag, cancelling);', '']],
  },
  {
    name: 'line-by-name',
    recipe: 'queue-keys',
    bug: 'the items of a key are ordered by the names of their tags',
    file: 'queue/index/queue-tags.js',
    edits: [['left.czxid - right.czxid', 'left.name < right.name ? -1 : 1']],
  },
  {
    name: 'requeue-leaves-line',
    recipe: 'queue-keys',
    bug: 'an item that is put back at the end goes behind the others of its key',
    file: 'queue/taking/queue-item.js',
    edits: [
      [
        '(place), creation]',
        "(place), ...tagDeletions(queue, item).flatMap((one) => [one, op.create(one.path, '')]), creation]",
      ],
    ],
  },
  {
    name: 'puts-by-folder',
    recipe: 'queue-keys',
    bug: 'the lasting and the temporary puts of a session do not wait for each other',
    file: 'queue/putting/queue-puts.js',
    edits: [
      ['all.ensure(session, queue, make)', 'all.ensure(session, queue, make, `${isTemporary}`)'],
    ],
  },
  {
    name: 'pause-before-lock',
    recipe: 'queue-pause',
    bug: 'a taker looks for the pause only before its lock',
    file: 'queue/index/queue-index.js',
    edits: [['!this.index.isPaused && ', '']],
  },
  {
    name: 'success-removes-replacement',
    recipe: 'queue-replace',
    bug: 'a job removes its item although that was replaced',
    file: 'queue/taking/queue-item.js',
    edits: [
      [
        '...departureOf(own), ...unlockingOf(own)',
        '...departureOf({ ...own, tag: undefined }), op.delete(own.lock)',
      ],
    ],
  },
  {
    name: 'retry-without-permit',
    recipe: 'queue-rate',
    bug: 'only first attempts need a permit',
    file: 'queue/consuming/queue-consumption.js',
    edits: [['this.#pace && item.held', 'this.#pace && item.held && item.attempt === 1']],
  },
  {
    name: 'retry-all-stops',
    recipe: 'queue-retry-all',
    bug: '`retryAll` ends at a repeated id',
    file: 'queue/managing/bulk-changes.js',
    edits: [['batch.unshift(...refused);', "if (results.includes('skipped')) break;"]],
  },
  {
    name: 'revived-and-dead',
    recipe: 'queue-retry-all',
    bug: 'a revived item stays a dead letter',
    file: 'queue/managing/dead-letter.js',
    edits: [['...letterDeletion(path, child !== undefined),', '']],
  },
]
