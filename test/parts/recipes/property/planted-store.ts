/** Wrong reads that the store's model must catch. */
import type { PlantedBug } from './planted-list.js'

export const STORE_PLANTED: readonly PlantedBug[] = [
  {
    name: 'default-read-without-sync',
    recipe: 'store-model',
    bug: 'a default read does not sync',
    file: 'store/key-reads.js',
    edits: [['(signal) => syncAhead(keySet, signal), sending', '() => Promise.resolve(), sending']],
  },
  {
    name: 'linearizable-read-without-sync',
    recipe: 'store-model',
    bug: 'a linearizable read does not sync',
    file: 'store/key-reads.js',
    edits: [['this.#keySet.session.scope.syncUnordered()', 'Promise.resolve(true)']],
  },
  {
    name: 'linearizable-read-before-own-write',
    recipe: 'store-model',
    bug: 'a linearizable read does not wait for the pending writes of its key',
    file: 'store/key-reads.js',
    edits: [['pending.whenWritten(key)', 'undefined']],
  },
  {
    name: 'local-read-cached',
    recipe: 'store-model',
    bug: 'a local read of all keys repeats its result until the number of keys changes',
    file: 'store/store.js',
    edits: [
      [
        'this.#pauses.run(run);',
        'this.#pauses.run(key !== undefined ? run : () => { if (this.last?.length !== this.size) this.last = run(); return this.last; });',
      ],
    ],
  },
  {
    name: 'read-sees-later-write',
    recipe: 'store-model',
    bug: 'a read sees a write that its session has called after it',
    file: 'store/store.js',
    edits: [['copy.readOrder.addRead(read);', ';']],
  },
  {
    name: 'event-before-earlier-read',
    recipe: 'store-model',
    bug: 'an event overtakes a read that has the previous value',
    file: 'store/key-copy.js',
    edits: [['if (!round.isDue)', 'if (false)']],
  },
  {
    name: 'result-before-earlier-read',
    recipe: 'store-model',
    bug: "a write's result overtakes a read that has the previous value",
    file: 'store/read-order.js',
    edits: [['round.hold(() => write.settle(result))', 'write.settle(result)']],
  },
  {
    name: 'read-before-its-event',
    recipe: 'store-model',
    bug: 'a read delivers a value whose event is still held back',
    file: 'store/read-round.js',
    edits: [['if (this.isDue)', 'if (true)']],
  },
  {
    name: 'published-zxid-not-awaited',
    recipe: 'store-model',
    bug: 'a sync ends one txn before the published zxid',
    file: '../app/view/sync-rounds.js',
    edits: [['? found?.zxid :', '? found && found.zxid - 1 :']],
  },
]
