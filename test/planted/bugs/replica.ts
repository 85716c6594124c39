/** Bugs in how a replica passes on requests and syncs, and notices a diverged state. */
import type { Bug } from '../bug.js'

export const REPLICA: readonly Bug[] = [
  {
    name: 'settled-too-much',
    description:
      'when a leader is established, a replica forgets requests that the session table does not answer',
    edits: [
      [
        'core/replica/pending-requests.js',
        'this.#settle(session, known.lastCxid);',
        'this.#settle(session, Infinity);',
      ],
    ],
    checks: [{ kind: 'explorer', space: 'resubmission', budget: { asks: 1 } }],
  },
  {
    name: 'resubmit-before-uptodate',
    description:
      'a replica sends its requests again when it is synchronized, not when the leader is established',
    edits: [
      [
        'core/zab/following.js',
        'voter: history.isVoter, }); } #onUpToDate',
        "voter: history.isVoter, }); this.#zab.emit({ kind: 'serving', leader: this.leader }); } #onUpToDate",
      ],
      [
        'core/zab/following.js',
        "this.#zab.deliver(committed); this.#zab.emit({ kind: 'serving', leader: this.leader });",
        'this.#zab.deliver(committed);',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 53 }],
  },
  {
    name: 'no-resubmission',
    description: 'a replica sends only new requests to a new leader',
    edits: [
      [
        'core/replica/pending-requests.js',
        'this.#fresh = []; return [...this.#creations.values(), ...requests.flat()];',
        'return this.takeNew();',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-resent-request-takes-effect-once' }],
  },
  {
    name: 'resubmission-out-of-order',
    description: 'a replica sends its requests again in another order',
    edits: [
      [
        'core/replica/pending-requests.js',
        '...requests.flat()]',
        '...requests.flat().toReversed()]',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 2 }],
  },
  {
    name: 'duplicates-prepared',
    description: 'a leader prepares a request again which it has seen',
    edits: [['core/tree/leader/prepare.js', 'request.cxid <= lastCxid', 'request.cxid < lastCxid']],
    checks: [
      { kind: 'explorer', space: 'resubmission', budget: { asks: 1, breaks: 1, elections: 1 } },
    ],
  },
  {
    name: 'attachment-asked-once',
    description: 'a replica resends session creations to a new leader, but not attach requests',
    edits: [
      [
        'core/replica/pending-requests.js',
        'return [...this.#creations.values(),',
        'return [...[...this.#creations.values()].filter((each) => each.attach === undefined),',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-resent-attach-request-takes-effect-once' }],
  },
  {
    name: 'reload-ends-the-owner',
    description: 'a replica that applies an attachment again drops the later requests of its View',
    edits: [
      [
        'core/replica/pending-requests.js',
        'this.#ended(body.session, zxid)',
        'this.#ended(body.session, Infinity)',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-reload-keeps-the-requests-of-a-sessions-present-view' }],
  },
  {
    name: 'backlog-overtaken',
    description: 'a leader takes new requests before those in its backlog',
    edits: [
      [
        'core/replica/backlog.js',
        'admit(requests, source) {',
        'admit(requests, source) { if (this.#waiting.length > 0) return requests;',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 31 }],
  },
  {
    name: 'large-overtaken',
    description: 'a session’s small request may overtake its large one on the way to the leader',
    edits: [
      [
        'core/replica/forward.js',
        '!this.#large.has(session) && size < this.#largeBytes',
        'size < this.#largeBytes',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    // Without the second edit, its undecided proposals would hold the answer back.
    name: 'sync-answered-alone',
    description: 'a leader answers a sync without a quorum, and so also after it was deposed',
    edits: [
      [
        'core/replica/leader/sync-questions.js',
        'const isConfirmed = leading',
        'const isConfirmed = true || leading',
      ],
      [
        'core/replica/leader/sync-questions.js',
        'question.zxid = this.#history.lastZxid;',
        'question.zxid = this.#history.committed;',
      ],
    ],
    checks: [{ kind: 'simulator', needs: ['reader', 'isolateLeader', 'slots'], seed: 1 }],
  },
  {
    name: 'sync-misses-early-commit',
    description:
      'a leader’s answer to a sync leaves out the txns that a follower may commit by itself',
    edits: [
      [
        'core/replica/leader/sync-questions.js',
        'question.zxid = this.#history.lastZxid;',
        'question.zxid = this.#history.committed;',
      ],
    ],
    checks: [{ kind: 'simulator', needs: ['reader'], seed: 519 }],
  },
  {
    name: 'sync-not-repeated',
    description: 'a replica does not ask a new leader for its syncs again',
    edits: [['core/replica/pending-syncs.js', 'this.#isDue = this.#rounds.length > 0;', '']],
    checks: [{ kind: 'simulator', seed: 70 }],
  },
  {
    name: 'published-late',
    description: 'the only voter publishes a zxid one turn after it has committed it',
    edits: [
      [
        'core/replica/leader/leader-state.js',
        'return this.#publication.take(isAlone ? history.committed : undefined);',
        'const { late } = this; this.late = history.committed; return this.#publication.take(isAlone ? late : undefined);',
      ],
    ],
    checks: [{ kind: 'simulator', needs: ['publishing'], seed: 69 }],
  },
  {
    name: 'published-for-ever',
    description: 'a voter that stops publishing leaves its last zxid behind',
    edits: [
      [
        'core/replica/leader/publication.js',
        'if (zxid === this.#published)',
        'if (zxid === this.#published || zxid === undefined)',
      ],
    ],
    checks: [{ kind: 'simulator', needs: ['publishing'], seed: 128 }],
  },
  {
    name: 'digests-not-compared',
    description: 'a replica does not look at the digest in a txn',
    edits: [['core/tree/tree.js', 'if (this.digest !== txn.digest)', 'if (false)']],
    checks: [{ kind: 'script', name: 'a-diverged-state-is-loaded-again' }],
  },
  {
    name: 'anybody-judges',
    description:
      'a leader loads its disk again because observers or former voters say that its state is wrong',
    edits: [
      [
        'core/replica/leader/leader-state.js',
        'there = voterIds.filter(',
        'there = [...this.#divergent.keys()].filter(',
      ],
    ],
    checks: [
      { kind: 'script', name: 'an-observer-influences-no-decision' },
      { kind: 'script', name: 'a-removed-voter-outvotes-nobody' },
    ],
  },
  {
    name: 'outvoted-by-and-by',
    description: 'a leader adds up reports of divergence at different zxids',
    edits: [
      [
        'core/replica/leader/leader-state.js',
        'this.#divergent.get(id) === zxid',
        'this.#divergent.has(id)',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-leader-reloads-only-if-a-majority-differs-at-one-zxid' }],
  },
  {
    name: 'leads-unchecked',
    description: 'a replica leads without a check of its state in memory',
    edits: [['core/replica/leader/leader-state.js', 'checkDigest(tree, this.#zab.history);', '']],
    checks: [
      { kind: 'script', name: 'a-leader-detects-a-flipped-bit-in-its-digest-before-it-proposes' },
    ],
  },
  {
    name: 'changes-unproved',
    description: 'a leader changes a znode that is corrupted in memory',
    edits: [['core/tree/leader/overlay.js', 'committed.prove(path, this.tree.lastZxid);', '']],
    checks: [
      { kind: 'script', name: 'a-leader-detects-a-flipped-bit-in-a-znode-before-it-proposes' },
    ],
  },
]
