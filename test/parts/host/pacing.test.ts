/** During a burst of writes, a leader delays only messages on which no request depends. */
import { setImmediate as turn } from 'node:timers/promises'
import test from 'ava'
import { BURST_GAP_MS, BURST_PROPOSALS, PACE_MS, Pacing } from '../../../lib/shell/host/pacing.js'
import { PeerBatch } from '../../../lib/shell/host/peer-batch.js'
import type { Run } from '../../../lib/shell/host/peer-batch.js'
import type { Message } from '../../../lib/core/replica/message.js'
import { decodeMessages, encodeMessages } from '../../../lib/shell/wire/message.js'
import { setData } from '../storage/support.js'
import { Scene, VIEW } from './scene.js'

/** A leader in virtual time. Its links are numbered from 0. */
class Leader {
  readonly pacing = new Pacing()
  readonly batches: PeerBatch[]
  now = 0
  zxid = 0

  /** Writes until a burst is detected. Then the voters acknowledge in the order of their links. */
  constructor(voters: number, observers = 0) {
    this.pacing.voters = voters
    this.batches = Array.from({ length: voters - 1 + observers }, () => new PeerBatch())
    while (this.zxid < BURST_PROPOSALS) this.write()
    for (let link = 0; link < voters - 1; link++) this.ack(link)
  }

  ack(link: number, voter = true): void {
    this.pacing.received(this.now, link, { kind: 'ack', zxid: this.zxid, voter })
  }

  /** Proposes and commits txns. */
  write(txns = 1): string[] {
    this.now += 1
    const entries = Array.from({ length: txns }, () => ({ zxid: ++this.zxid, txn: setData(1) }))
    return this.send({ kind: 'proposal', entries }, { kind: 'commit', zxid: this.zxid })
  }

  /** @returns For each link, the kinds of the messages that leave at once. */
  send(...messages: Message[]): string[] {
    return this.batches.map((batch, link) => {
      for (const message of messages) {
        this.pacing.queued(this.now, message)
        batch.push(message)
      }
      return messagesOf(this.pacing.takeUrgent(this.now, link, batch))
        .map(({ kind }) => kind)
        .join()
    })
  }
}

function messagesOf(runs: readonly Run[]): Message[] {
  return runs.flatMap(({ messages }) => messages)
}

const ALL = 'proposal,commit'

test('in a burst exactly a quorum gets each proposal at once', (t) => {
  t.deepEqual(new Leader(1, 1).write(), [''])
  t.deepEqual(new Leader(2).write(), ['proposal'])
  t.deepEqual(new Leader(3).write(), ['proposal', ''])
  t.deepEqual(new Leader(5).write(), ['proposal', 'proposal', '', ''])
})

test('after a pause the first writes reach every member at once', (t) => {
  const leader = new Leader(3)
  leader.now += BURST_GAP_MS
  for (let write = 0; write < BURST_PROPOSALS; write++) t.deepEqual(leader.write(), [ALL, ALL])
})

test('a burst continues after one slow write, and ends after two in a row', (t) => {
  const leader = new Leader(3)
  leader.now += PACE_MS
  t.deepEqual(leader.write(), ['proposal', ''])
  leader.now += PACE_MS
  t.deepEqual(leader.write(), [ALL, `proposal,${ALL}`])
})

test('a member that sends requests gets everything at once', (t) => {
  const leader = new Leader(3)
  leader.pacing.received(leader.now, 1, { kind: 'forward', requests: [] })
  t.deepEqual(leader.write(), ['proposal', ALL])
})

test('another voter replaces a chosen one that stalls or is gone, and an observer never does', (t) => {
  const leader = new Leader(3, 1)
  leader.write()
  leader.ack(2, false)
  leader.ack(1)
  t.deepEqual(leader.write(), ['', 'proposal,proposal', ''])
  leader.pacing.linkDown(1)
  t.deepEqual(leader.write(), ['proposal,proposal', '', ''])
})

test('a large batch of txns is sent without delay', (t) => {
  t.deepEqual(new Leader(3).write(100), [ALL, ALL])
})

test('any other message leaves at once, after the delayed ones', (t) => {
  const leader = new Leader(3)
  leader.write()
  t.deepEqual(leader.send({ kind: 'ping', epoch: 1, number: 1 }), ['commit,ping', `${ALL},ping`])
})

test('delayed txns leave together, followed by the newest commit', (t) => {
  const leader = new Leader(3)
  leader.write()
  leader.write()
  const { zxid } = leader
  t.deepEqual(messagesOf(leader.batches[1]!.take()), [
    { kind: 'proposal', entries: [{ zxid: zxid - 1, txn: setData(1) }] },
    { kind: 'proposal', entries: [{ zxid, txn: setData(1) }] },
    { kind: 'commit', zxid },
  ])
})

test('a host sends the last txns of a burst without waiting for another message', async (t) => {
  // With this tick the leader sends no ping.
  const scene = await Scene.begin(t, [1], 3_600_000)
  const { transport, host } = scene
  await scene.write(1)
  const link = transport.up(
    { ...scene.identity!(), replicaId: 2, databaseId: 'b', role: 'observer' },
    1,
  )
  const sent = (): Message[] => transport.sent.flatMap(decodeMessages)
  const say = async (message: Message, answer: Message['kind']): Promise<void> => {
    transport.events?.frame(link, encodeMessages([message]))
    await scene.until(() => sent().some(({ kind }) => kind === answer))
  }
  const observer = { epoch: 1, voter: false, empty: true }
  const log = { currentEpoch: 0, lastZxid: 0, epochEnds: [0], needsSnapshot: false }
  await say({ kind: 'followerInfo', ...observer, acceptedEpoch: 0, role: 'observer' }, 'leaderInfo')
  await say({ kind: 'ackEpoch', ...observer, ...log, fresh: true }, 'newLeader')
  await say({ kind: 'ackNewLeader', ...observer, lastZxid: host.state!.lastZxid }, 'upToDate')
  for (let number = 2; number < 100; number++) {
    const origin = { replica: 1, incarnationKey: 1, view: VIEW, number }
    host.onView(VIEW, [
      { kind: 'requests', requests: [{ kind: 'createSession', origin, timeoutMs: 600_000 }] },
    ])
    await turn()
  }
  const { lastZxid, sessions } = host.state!
  t.is(sessions.size, 99)
  await scene.until(() => sent().some((last) => last.kind === 'commit' && last.zxid === lastZxid))
})
