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
        'return this.#pauses.run(run);',
        'return this.#pauses.run(key !== undefined ? run : () => { if (this.last?.length !== this.size) this.last = run(); return this.last; });',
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
    name: 'published-zxid-not-awaited',
    recipe: 'store-model',
    bug: 'a sync ends one txn before the published zxid',
    file: '../app/view/sync-rounds.js',
    edits: [['? found?.zxid :', '? found && found.zxid - 1 :']],
  },
]
