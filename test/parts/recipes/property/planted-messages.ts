/** Bugs to plant in `Topic`, in `Locks` and in a client's `Store` (planted.ts). */
import type { PlantedBug } from './planted-list.js'

export const MESSAGES_PLANTED: readonly PlantedBug[] = [
  {
    name: 'silent-gap',
    recipe: 'topic',
    bug: 'a subscriber is not told of the writes that a snapshot has skipped',
    file: 'topic/topic-writes.js',
    edits: [['isGap || setCount > 1 ||', 'isGap ||']],
  },
  {
    name: 'new-znode-no-gap',
    recipe: 'topic',
    bug: 'a subscriber is not told if the znode was deleted during the time that a snapshot has skipped',
    file: 'topic/topic-writes.js',
    edits: [['isGap || setCount > 1 ||', 'setCount > 1 ||']],
  },
  {
    name: 'kept-gap-silent',
    recipe: 'topic',
    bug: 'a subscriber is not told of kept writes that were deleted before it read them',
    file: 'topic/topic-writes.js',
    edits: [['isComplete: number < first', 'isComplete: true']],
  },
  {
    name: 'skipped-checkpoint',
    recipe: 'store',
    bug: 'a client goes on after a checkpoint whose batches it has not seen',
    file: 'store/key-copy.js',
    edits: [['!isAhead && this.#applyEvent', 'this.#applyEvent']],
  },
  {
    name: 'overtaken-message',
    recipe: 'topic',
    bug: 'a refused message is sent again after a later one was committed',
    file: 'topic/topic-publisher.js',
    edits: [['this.#rejectOvertaken();', '']],
  },
  {
    name: 'loss-unseen',
    recipe: 'locks',
    bug: 'a request resolves although its lock was lost',
    file: 'locks/locks.js',
    edits: [
      ['onAbort(lost, ', 'void (lost, '],
      ['if (!handle.held) {', 'if (false) {'],
    ],
  },
  {
    name: 'tries-share',
    recipe: 'locks',
    bug: 'a request with `ifAvailable` takes the lock as a reader',
    file: 'locks/locks.js',
    edits: [['lock.tryAcquire()', 'both.read.tryAcquire()']],
  },
]
