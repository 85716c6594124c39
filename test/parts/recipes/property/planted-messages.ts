/** Bugs to plant in `Topic` and `Locks` (planted.ts). */
import type { PlantedBug } from './planted-list.js'

export const MESSAGES_PLANTED: readonly PlantedBug[] = [
  {
    name: 'silent-gap',
    recipe: 'topic',
    bug: 'a subscriber is not told of the writes that a snapshot has skipped',
    file: 'sharing/topic-feed.js',
    edits: [['isGap || writes > 1 ||', 'isGap ||']],
  },
  {
    name: 'new-znode-no-gap',
    recipe: 'topic',
    bug: 'a subscriber is not told if the znode was deleted during the time that a snapshot has skipped',
    file: 'sharing/topic-feed.js',
    edits: [['isGap || writes > 1 ||', 'writes > 1 ||']],
  },
  {
    name: 'overtaken-message',
    recipe: 'topic',
    bug: 'a refused message is sent again after a later one was committed',
    file: 'sharing/topic-publisher.js',
    edits: [['this.#rejectOvertaken();', '']],
  },
  {
    name: 'loss-unseen',
    recipe: 'locks',
    bug: 'a request resolves although its lock was lost',
    file: 'locks/locks.js',
    edits: [
      ['onAbort(lost, ', 'void (lost, '],
      ['if (!handle.held)\n        return;', ''],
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
