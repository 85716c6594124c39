/** Further bugs to plant: those in the recipes for data and for meetings. */
import type { PlantedBug } from './planted-list.js'

export const DATA_PLANTED: readonly PlantedBug[] = [
  {
    name: 'backlog-ignored',
    recipe: 'cache',
    bug: 'the size and the iteration of a cache lack the txn whose watches are firing',
    file: 'state/backlog.js',
    edits: [['if (!isNew || firing.length === 0)', 'if (true)']],
  },
  {
    name: 'get-what-was-told',
    recipe: 'cache',
    bug: 'a cache returns the entry from its last event instead of the current state',
    file: 'state/cache.js',
    edits: [['if (this.#isLive && this.#covers(path))', 'if (false)']],
  },
  {
    name: 'leaving-untold',
    recipe: 'group-membership',
    bug: 'no `leave` event fires when a member leaves',
    file: 'groups/group-membership.js',
    edits: [["this.#listeners.emit('leave', was)", 'void was']],
  },
  {
    name: 'members-as-told',
    recipe: 'group-membership',
    bug: 'a member whose znode is at version 0 is ignored',
    file: 'groups/group-membership.js',
    edits: [['stat.ephemeralOwner === 0 ||', 'stat.version === 0 ||']],
  },
  {
    name: 'one-by-one',
    recipe: 'config-set',
    bug: 'a change is written value by value',
    file: 'state/config-set.js',
    edits: [
      [
        'await session.patient.multi(ops, { signal });',
        'for (const one of ops)\n await session.multi([one], { signal });',
      ],
    ],
  },
  {
    name: 'not-ready',
    recipe: 'config-ready',
    bug: 'values are shown although the ready znode is missing',
    file: 'state/config-copy.js',
    edits: [['=== null && ready !== undefined)', '=== null && false)']],
  },
  {
    name: 'ready-unseen',
    recipe: 'config-ready',
    bug: 'a writer that sees no ready znode does not check its absence in the multi',
    file: 'state/config-set.js',
    edits: [
      [
        '...(isReady ? [] : [op.create(ready)]),\n            op.delete(ready),',
        '...(isReady ? [op.delete(ready)] : []),',
      ],
    ],
  },
  {
    name: 'blind-update',
    recipe: 'config',
    bug: 'an update overwrites a concurrent change',
    file: 'state/config.js',
    edits: [
      [
        'setData(this.path, data, version, { signal });\n            return true;',
        'setData(this.path, data, -1, { signal });\n            return true;',
      ],
    ],
  },
  {
    name: 'offer-over-offer',
    recipe: 'rendezvous',
    bug: 'an offer replaces another',
    file: 'groups/rendezvous.js',
    edits: [['if (there === null || there.dataLength > 0)', 'if (there === null)']],
  },
  {
    name: 'old-state-passes',
    recipe: 'barrier',
    bug: '`wait` does not sync, so it reads stale state',
    file: 'groups/barrier.js',
    edits: [['await this.#session.patient.sync(this.path, options);', '']],
  },
  {
    name: 'one-missing',
    recipe: 'double-barrier',
    bug: 'a round begins with one member too few',
    file: 'groups/lobby.js',
    edits: [
      ['numChildren ?? 0) < this.#size', 'numChildren ?? 0) < this.#size - 1'],
      ['if (waiting.length < this.#size)', 'if (waiting.length < this.#size - 1)'],
    ],
  },
  {
    name: 'out-at-once',
    recipe: 'double-barrier',
    bug: '`leave` does not wait for the other members',
    file: 'groups/double-barrier.js',
    edits: [['if (from > to)', 'if (true)']],
  },
  {
    name: 'next-round-early',
    recipe: 'double-barrier',
    bug: 'a round begins before the members of the previous round have left',
    file: 'groups/lobby.js',
    edits: [['.members.some(isThere))', '.members.length < 0)']],
  },
  {
    name: 'blind-count',
    recipe: 'counter',
    bug: 'a sum overwrites a concurrent change',
    file: 'state/counter.js',
    edits: [['String(value), version, { signal }', 'String(value), -1, { signal }']],
  },
  {
    name: 'tally-blind',
    recipe: 'counter',
    bug: 'a batch of additions overwrites a concurrent change',
    file: 'state/shared-number.js',
    edits: [['op.setData(path, String(value), version)', 'op.setData(path, String(value))']],
  },
  {
    name: 'one-sum-for-all',
    recipe: 'counter',
    bug: 'all additions that share a write get its total',
    file: 'state/counter-calls.js',
    edits: [['this.#resolve(pending, value)', 'this.#resolve(pending, sum)']],
  },
  {
    name: 'given-before-deleted',
    recipe: 'queue-at-most-once',
    bug: '`take` returns an item before its deletion is confirmed',
    file: 'queue/queue-taking.js',
    edits: [
      [
        'await claim.session.patient.delete(claim.item.path);',
        'claim.session.patient.delete(claim.item.path).catch(() => undefined);',
      ],
    ],
  },
  {
    name: 'take-aborted',
    recipe: 'queue-at-most-once',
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
    recipe: 'queue-at-least-once',
    bug: 'the lock of an item is not ephemeral',
    file: 'queue/queue-taking.js',
    edits: [["op.create(lock, '', { ephemeral: true })", "op.create(lock, '')"]],
  },
  {
    name: 'item-before-lock',
    recipe: 'queue-at-least-once',
    bug: 'finishing an item leaves its lock behind',
    file: 'queue/queue-item.js',
    edits: [['op.delete(item.path), op.delete(lock),', 'op.delete(item.path),']],
  },
  {
    name: 'client-adds-again',
    recipe: 'counter',
    bug: 'a client applies queued additions that have their answer',
    file: 'state/shared-number.js',
    edits: [
      ['unanswered(path, texts[index]?.data)', 'texts[index] ? [{ path, n: 1 }] : []'],
      ['${value}`, 0)', '${value}`, -1)'],
    ],
  },
  {
    name: 'client-takes-plainly',
    recipe: 'queue-at-most-once',
    bug: 'a client does not find out whether it has deleted an item',
    file: 'queue/queue-taking.js',
    edits: [
      [
        'await claim.session.patient.delete(claim.item.path);',
        "await session.delete(item.path).catch((error) => { if (session.hasWholeTree || codeOf(error) === 'NO_NODE') throw error });",
      ],
    ],
  },
  {
    name: 'client-keeps-aborted-lock',
    recipe: 'queue-at-least-once',
    bug: 'a client keeps the lock of an item that it has got after an abort',
    file: 'queue/queue-taking.js',
    edits: [['if (made !== undefined)', 'if (made !== undefined && session.hasWholeTree)']],
  },
  {
    name: 'client-ignores-log',
    recipe: 'rate-limiter',
    bug: 'a client counts only its own permits',
    file: 'limits/permit-stock.js',
    edits: [
      [
        'this.#window.look(stored);',
        'this.#window.look(fetched ? { ...stored, batches: stored.batches.filter((one) => this.#contains(one)) } : stored);',
      ],
    ],
  },
  {
    name: 'requeue-loses',
    recipe: 'queue-at-least-once',
    bug: 'a requeued item is deleted and not created again',
    file: 'queue/queue-item.js',
    edits: [['[itemCreation(queue, item, this.data, this.token, delayMs)]', '[]']],
  },
  {
    name: 'delay-ignored',
    recipe: 'queue-options',
    bug: 'when one delayed item is due, all are',
    file: 'queue/queue-delays.js',
    edits: [['await this.#replaceUntil(now);', 'await this.#replaceUntil(now + 1e9);']],
  },
  {
    name: 'delayed-twice',
    recipe: 'queue-options',
    bug: 'a due item is deleted and created in two transactions',
    file: 'queue/queue-delays.js',
    edits: [
      [
        'await this.#session.patient.multi(ops).catch(unlessGone);',
        'await Promise.allSettled(ops.map((one) => this.#session.multi([one])));',
      ],
    ],
  },
  {
    name: 'one-too-many',
    recipe: 'queue-options',
    bug: '`consume` runs one item more than its concurrency',
    file: 'queue/queue-consumption.js',
    edits: [['fewerThan(concurrency)', 'fewerThan(concurrency + 1)']],
  },
  {
    name: 'closed-and-alive',
    recipe: 'persistent-ephemeral',
    bug: '`close` leaves the session open',
    file: 'groups/persistent-ephemeral.js',
    edits: [
      [
        'await this.#session?.close();\n        await this.#running;',
        'await this.#running.catch(() => undefined);',
      ],
      ['`);\n            await this.#session?.close();', '`);'],
    ],
  },
  {
    name: 'deletion-unnoticed',
    recipe: 'persistent-ephemeral',
    bug: 'a znode that somebody deletes is not created again',
    file: 'groups/persistent-ephemeral.js',
    edits: [['return !this.#isThere(session) || undefined;', 'return undefined;']],
  },
  {
    name: 'expiry-ends-it',
    recipe: 'persistent-ephemeral',
    bug: 'no new session is opened after an expiry',
    file: 'groups/persistent-ephemeral.js',
    edits: [['resume: true', 'resume: false']],
  },
  {
    name: 'followed-no-more',
    recipe: 'next-session',
    bug: 'watches are not set again in the next session',
    file: 'common/resuming-watch.js',
    edits: [['this.#watch(next);', '']],
  },
  {
    name: 'member-no-more',
    recipe: 'next-session',
    bug: 'a member does not rejoin after its session has expired',
    file: 'groups/persistent-membership.js',
    edits: [['this.#renewing = this.#renew(session, own);', '']],
  },
  {
    name: 'candidate-no-more',
    recipe: 'next-session',
    bug: 'nobody waits for the job in the next session',
    file: 'common/session-life.js',
    edits: [['given.resumes || resume === true', 'given.resumes']],
  },
  {
    name: 'permits-overwritten',
    recipe: 'rate-limiter',
    bug: 'permits are taken without comparing the version',
    file: 'limits/permit-znodes.js',
    edits: [
      ['op.setData(paths.own, text, stat.version)', 'op.setData(paths.own, text)'],
      ['op.setData(paths.log, data, log.stat.version)', 'op.setData(paths.log, data)'],
    ],
  },
  {
    name: 'permits-used-late',
    recipe: 'rate-limiter',
    bug: 'a process counts the hold from the answer, which may be late',
    file: 'limits/permit-stock.js',
    edits: [['zxid: stat.mzxid, sentAt,', 'zxid: stat.mzxid, sentAt: this.#clock.mono(),']],
  },
  {
    name: 'hold-not-counted',
    recipe: 'rate-limiter',
    bug: 'permits stop counting one interval after their write, not after their hold',
    file: 'limits/permit-window.js',
    edits: [['(at ?? now) + holdMs +', '(at ?? now) +']],
  },
  {
    name: 'clock-step-believed',
    recipe: 'rate-limiter',
    bug: 'a process believes its wall clock although its previous look contradicts it',
    file: 'limits/permit-window.js',
    edits: [
      ['now - this.#lookedAt <= RECENT_MS', 'false'],
      ['Math.max(now - ageMs, this.#lookedAt)', 'now - ageMs'],
    ],
  },
  {
    name: 'version-ignored',
    recipe: 'store',
    bug: 'a conditional write only checks that the key exists',
    file: 'sharing/key-table.js',
    edits: [
      ['condition === (row?.version ?? null)', '(condition === null) === (row === undefined)'],
    ],
  },
  {
    name: 'later-batches-deleted',
    recipe: 'store',
    bug: 'a checkpoint has the position of the newest batch, but older keys',
    file: 'sharing/key-compaction.js',
    edits: [
      ['await write(leftovers);', 'await write(leftovers); await session.sync();'],
      [
        'const head = checkpointPath(place, position);',
        'const head = checkpointPath(place, copy.position);',
      ],
    ],
  },
  {
    name: 'points-judged-by-memory',
    recipe: 'consume',
    bug: 'only the memory of the caller decides whether points fit',
    file: 'sharing/key-table.js',
    edits: [
      ['judge(points, this.time, count, limit,', 'judge(points, this.time, count, Infinity,'],
    ],
  },
  {
    name: 'window-fixed',
    recipe: 'consume',
    bug: 'all points of a key are free when its oldest are',
    file: 'sharing/key-points.js',
    edits: [['const freeAt = now + intervalMs;', 'const freeAt = points[0] ?? now + intervalMs;']],
  },
  {
    name: 'settled-up-to',
    recipe: 'schedule',
    bug: 'only the latest range of settled times is remembered',
    file: 'jobs/settled-times.js',
    edits: [['...before.slice(-RANGES_MAX),', '']],
  },
]
