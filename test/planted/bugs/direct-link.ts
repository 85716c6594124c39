/** Bugs in the direct link between a View and its leader. */
import type { Bug, Check } from '../bug.js'

const STORIES: Check = { kind: 'test', name: 'parts/replica/direct-link' }

export const DIRECT_LINK: readonly Bug[] = [
  {
    name: 'link-requests-lost',
    description: 'a View does not send the requests of a broken link again',
    edits: [
      [
        'app/view/direct-route.js',
        'const outputs = this.#takeUnanswered();',
        'this.#takeUnanswered(); const outputs = [];',
      ],
    ],
    checks: [STORIES, { kind: 'simulator', seed: 3, needs: ['directLinks'] }],
  },
  {
    name: 'link-overtakes',
    description: 'a View uses its link while its replica still has unsettled requests',
    edits: [
      ['app/view/direct-route.js', '&& this.#atReplica.length === 0', ''],
      ['app/view/direct-route.js', '!isOnLink || this.#atReplica.length === 0', 'true'],
    ],
    checks: [STORIES],
  },
  {
    name: 'snapshot-behind-view',
    description: 'a View loads a snapshot that is older than the txns of its link',
    edits: [['app/view/view.js', 'input.tail.end < this.#knownZxid', 'false']],
    checks: [STORIES],
  },
  {
    name: 'view-keeps-its-lead',
    description: 'a replica whose leader has died lacks writes that its View has resolved',
    edits: [['core/replica/loaded-replica.js', 'this.#zab.learn(ahead);', '']],
    checks: [STORIES],
  },
  {
    name: 'stranger-writes',
    description: 'a leader accepts requests on a link that no member has named',
    edits: [
      [
        'core/replica/leader/direct-links.js',
        'return this.#byId.get(id);',
        'return [...this.#byId.values()][0];',
      ],
    ],
    checks: [STORIES],
  },
  {
    name: 'link-queue-unbounded',
    description: 'a leader queues all txns for a View that does not read',
    edits: [
      ['shell/host/direct-sockets.js', 'socket.writableLength <= DIRECT_QUEUE_BYTES_MAX', 'true'],
    ],
    checks: [{ kind: 'test', name: 'parts/wire/direct' }],
  },
]
