/** Bugs to plant that show only under faults: old copies, damage, failed disks, drifting clocks. */
import type { Mutant } from './mutant-list.js'

export const FAULT_MUTANTS: readonly Mutant[] = [
  {
    name: 'old-copy-votes',
    needs: ['oldCopy'],
    bug: 'a database that was restored from an old copy keeps its vote',
    file: 'core/zab/registry-log.js',
    edits: [
      ['return !isOldCopy(row, incarnation);', 'return true;'],
      [
        'if (!isOldCopy(row, incarnation))\n            return undefined;',
        'if (row !== undefined)\n            return undefined;',
      ],
    ],
  },
  {
    name: 'damage-votes',
    needs: ['rot'],
    bug: 'a database keeps its id and its vote after it discards a damaged log',
    file: 'testing/disk.js',
    edits: [
      ["this.meta = emptyMeta(rot === 'meta' ? '' : this.meta.clusterId, this.#random);", ''],
      ['        this.incarnation = 0;\n        this.base = 0;', '        this.base = 0;'],
    ],
  },
  {
    name: 'ack-despite-failure',
    bug: 'a write is acknowledged although its fsync has failed',
    file: 'testing/write-queue.js',
    edits: [
      [
        'if (diskFault === undefined)\n            return this.#events.persisted(oldest.ticket);',
        'this.#events.persisted(oldest.ticket);\n        if (diskFault === undefined)\n            return;',
      ],
    ],
  },
  {
    name: 'nobody-is-missing',
    needs: ['loseMajority'],
    bug: 'a member does not report that it waits for a majority that has lost its data',
    file: 'core/zab/looking.js',
    edits: [["...voteless.map((id) => votelessText(id, verdict === '')),", '']],
  },
  {
    name: 'wrong-log-leads',
    bug: 'a member that needs a snapshot because its log is wrong stands for election',
    file: 'core/zab/looking.js',
    edits: [['if (this.#zab.history.needsSnapshot)\n            return false;', '']],
    needs: ['garbleTxn'],
  },
]
