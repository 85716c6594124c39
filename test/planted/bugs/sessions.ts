/** Bugs in sessions, Views and the tree: one for each checker or script. */
import type { Bug } from '../bug.js'

export const SESSIONS: readonly Bug[] = [
  {
    name: 'earlier-pings-confirm',
    description: 'a leader confirms a heartbeat with the answers to an earlier ping',
    edits: [['core/replica/leader/leases.js', 'ping: pings + 1', 'ping: pings']],
    checks: [{ kind: 'script', name: 'a-lease-is-confirmed-by-a-quorum' }],
  },
  {
    name: 'own-pause-counts',
    description: 'a leader counts its own pause towards the session timeouts',
    edits: [
      ['core/replica/leader/leases.js', 'lease.since += delayMs;', 'lease.since += 0 * delayMs;'],
    ],
    checks: [{ kind: 'script', name: 'a-paused-leader-expires-no-session-when-it-wakes' }],
  },
  {
    name: 'half-a-timeout',
    description: 'a new leader gives the sessions that it finds half of their timeout',
    edits: [
      [
        'core/replica/leader/proposer.js',
        'this.#open(now, id, timeoutMs);',
        'this.#open(now - timeoutMs / 2, id, timeoutMs);',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-new-leader-gives-every-session-its-full-timeout' }],
  },
  {
    name: 'old-sessions-stay',
    description: 'a restart does not end the sessions of the previous incarnation',
    edits: [
      [
        'core/replica/leader/proposer.js',
        'this.#closeAllOf(member.replicaId, known.incarnation.incarnationKey);',
        'known.incarnation.incarnationKey;',
      ],
      ['core/tree/leader/prepare.js', 'ended.map(', '[].map('],
    ],
    checks: [{ kind: 'script', name: 'a-restart-ends-the-sessions-of-the-previous-incarnation' }],
  },
  {
    name: 'ephemerals-stay',
    description: 'closeSession misses ephemerals that are proposed but not yet decided',
    edits: [
      [
        'core/tree/leader/overlay.js',
        'if (!listed.has(path) && this.get(path)?.owner === id)',
        'if (false)',
      ],
      [
        'core/tree/tree.js',
        "assert(session.ephemerals.size === 0, 'the ephemerals of a session must be deleted before it ends');",
        '',
      ],
    ],
    checks: [{ kind: 'script', name: 'no-znode-is-created-in-a-closing-session' }],
  },
  {
    name: 'snapshot-without-sessions',
    description: 'a snapshot omits the outcomes that its sessions have not confirmed',
    edits: [['core/tree/session-state.js', 'outcomes: this.outcomes,', 'outcomes: [],']],
    checks: [{ kind: 'script', name: 'a-snapshot-contains-the-outcomes-of-requests' }],
  },
  {
    name: 'no-fence',
    description: 'a leader accepts requests from a View whose session has moved',
    edits: [
      [
        'core/tree/leader/prepare.js',
        'lastCxid === undefined || overlay.attachedOf(session) !== attached',
        'lastCxid === undefined',
      ],
    ],
    checks: [
      { kind: 'script', name: 'requests-of-a-former-view-have-no-effect' },
      { kind: 'simulator', seed: 3 },
    ],
  },
  {
    name: 'stale-attach-succeeds',
    description: 'an attach request succeeds although its known attachment is not the newest',
    edits: [
      ['core/tree/leader/prepare.js', 'overlay.attachedOf(attach.session) !== attach.from ||', ''],
    ],
    checks: [
      { kind: 'script', name: 'one-of-two-concurrent-attach-requests-succeeds' },
      { kind: 'simulator', seed: 1 },
    ],
  },
  {
    name: 'expiry-during-attach',
    description: 'a session expires while its attachment waits for a quorum',
    edits: [
      ['core/replica/leader/proposer.js', 'this.#leases.touch(now, request.attach.session);', ';'],
      ['core/replica/leader/proposer.js', 'this.#overlay.attachedOf(session) === attached', 'true'],
    ],
    checks: [{ kind: 'script', name: 'an-attach-request-keeps-its-session-alive' }],
  },
  {
    name: 'remote-dies-with-its-process',
    description: 'a remote session ends with the process of its View',
    edits: [
      [
        'core/replica/leader/proposer.js',
        '!isRemote && origin.replica === replica',
        'origin.replica === replica',
      ],
    ],
    checks: [
      { kind: 'script', name: 'a-remote-session-ends-only-by-its-timeout' },
      { kind: 'simulator', needs: ['crash'], seed: 1 },
    ],
  },
  {
    name: 'remote-read-early',
    description: 'a remote client’s read does not wait for its requests',
    edits: [
      [
        'app/view/gateway-session.js',
        'if (this.#queue.length === 0)',
        'if (this.#queue.length >= 0)',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    name: 'heartbeats-not-counted',
    description: 'a leader confirms heartbeats without restarting the session’s timeout',
    edits: [
      [
        'core/replica/leader/leases.js',
        'lease.since = Math.max(lease.since, now); this.#reports.push',
        'this.#reports.push',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    name: 'read-before-write',
    description: 'an asynchronous read does not wait for the session’s writes',
    edits: [
      [
        'app/session/lifecycle/session-core.js',
        'if (this.#queue.length > 0) return this.#wait(path, evaluate, signal, owner, trace);',
        '',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    name: 'sync-overtaken',
    description: 'a read behind a sync sees a later write of its session',
    edits: [['app/view/view.js', '?.settleSyncs(Infinity);', ';']],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    name: 'watch-stays',
    description: 'a one-shot watch is not taken out of the table',
    edits: [
      [
        'core/tree/watches.js',
        'if ((modes & ONE_SHOT) !== 0) this.#clear(table, path, watcher, ONE_SHOT);',
        '',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    name: 'sequence-from-count',
    description: 'sequence numbers are taken from the number of existing children',
    edits: [
      [
        'core/tree/leader/prepare-operation.js',
        'sequence(parent.created)',
        'sequence(parent.numChildren)',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 2 }],
  },
  {
    name: 'credit-forgotten',
    description: 'a View is fed everything at once, without regard to its credit',
    edits: [
      [
        'core/replica/view-feed.js',
        'return this.#inFlightBytes < this.#bounds.viewCreditBytes;',
        'return true;',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 2 }],
  },
  {
    name: 'sleep-ignored',
    description: 'a lease does not count the time in which the machine has slept',
    edits: [['app/api/lease.js', ' && wall < this.#untilWall', '']],
    checks: [
      { kind: 'simulator', needs: ['wallJump', 'pauseView'], seed: 2271 },
      { kind: 'recipe', name: 'lock', seed: 6 },
    ],
  },
  {
    name: 'step-ends-lease',
    description: 'a step of the wall clock that is longer than the margin ends a lease',
    edits: [
      [
        'app/api/lease.js',
        'wall < this.#untilWall',
        'wall - mono - (this.#untilWall - this.#untilMono) <= this.#lengthMs / 9',
      ],
    ],
    checks: [
      { kind: 'simulator', needs: ['wallJump'], seed: 42 },
      { kind: 'recipe', name: 'functions', seed: 1 },
    ],
  },
  {
    name: 'step-back-shortens-sleep',
    description: 'a step back of the wall clock during a sleep is subtracted from the sleep',
    edits: [['app/session/lifecycle/steady-wall.js', 'this.#backMs += hiddenMs + errorMs', '']],
    checks: [{ kind: 'test', name: 'parts/session/steady-wall' }],
  },
  {
    name: 'step-back-hides-sleep',
    description: 'a step back of the wall clock cancels a later sleep',
    edits: [['app/session/lifecycle/steady-wall.js', 'this.#backMs -= gainMs', '']],
    checks: [{ kind: 'test', name: 'parts/view/long-life' }],
  },
]
