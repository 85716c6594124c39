/** The host's own counters and times, with a transport that the test controls. */
import test from 'ava'
import type { Member } from '../../../lib/core/protocol/member.js'
import { Scene, VIEW } from './scene.js'

test('transactions are reported only while there is a subscriber', async (t) => {
  const scene = await Scene.begin(t, [1])
  await scene.until(() => scene.counters['establishments'] === 1)
  await scene.write(1)
  t.deepEqual(scene.traces, [])
  const start = Date.now()
  scene.host.onView(VIEW, [{ kind: 'trace', on: ['fsync', 'election'] }])
  await scene.write(2)
  const [trace, ...others] = scene.traces
  t.deepEqual(others, [])
  t.is(trace?.writes, 1)
  t.true((trace?.bytes ?? 0) > 0)
  t.true((trace?.durationMs ?? -1) >= 0)
  t.true((trace?.start ?? 0) >= start)
  const index = scene.inputs.findIndex(({ kind }) => kind === 'trace')
  t.true(
    index < scene.inputs.findLastIndex(({ kind }) => kind === 'txns'),
    'the write is reported before its results',
  )
  scene.host.onView(VIEW, [{ kind: 'trace', on: ['election'] }])
  await scene.write(3)
  t.is(scene.traces.length, 1)
})

test('every transaction is counted, with and without a subscriber', async (t) => {
  const scene = await Scene.begin(t, [1])
  await scene.write(1)
  await scene.until(() => (scene.counters['commits'] ?? 0) > 0)
  const { fsyncs = 0, fsyncMs = -1, fsyncMsMax = -1 } = scene.counters
  t.true(fsyncs >= 3, 'two epochs and a txn at the least')
  t.true(fsyncMs >= fsyncMsMax)
  t.true(fsyncMsMax >= 0)
  await scene.write(2)
  await scene.until(() => (scene.counters['fsyncs'] ?? 0) > fsyncs)
})

test('links, frames and bytes are counted, and invalid frames by their reason', async (t) => {
  const scene = await Scene.begin(t, [1, 2])
  const own = scene.identity?.()
  if (own === undefined) return t.fail('the host has an identity')
  const peer: Member = { ...own, replicaId: 2, databaseId: 'b', incarnationKey: 2 }
  const link = scene.transport.up(peer, 1)
  await scene.until(() => scene.counters['linksUp'] === 1)
  await scene.until(() => scene.transport.sent.length > 0)
  scene.transport.events?.frame(link, new Uint8Array([193, 193, 193]))
  scene.transport.events?.refused('BAD_PROOF', 'another secret')
  scene.transport.events?.refused('BAD_PROOF', 'another secret')
  t.deepEqual(scene.transport.closed, ['it sent a frame that cannot be decoded'])
  scene.transport.events?.down(link, 'closed')
  await scene.until(() => scene.counters['linksDown'] === 1)
  const { counters } = scene
  t.is(counters['linksUp'], 1)
  t.is(counters['framesIn'], 1)
  t.is(counters['bytesIn'], 3)
  t.is(counters['refused.BAD_MESSAGE'], 1)
  t.is(counters['refused.BAD_PROOF'], 2)
  t.is(counters['refused.NOT_ACCEPTED'], 0)
  t.is(counters['framesOut'], scene.transport.sent.length)
  t.is(
    counters['bytesOut'],
    scene.transport.sent.reduce((sum, frame) => sum + frame.length, 0),
  )
})
