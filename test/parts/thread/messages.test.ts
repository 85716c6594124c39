/** The calls, notes, heartbeats and ports between a replica's thread and the other threads. */
import { BroadcastChannel, MessageChannel } from 'node:worker_threads'
import test from 'ava'
import { VirtualTime } from './virtual-time.js'
import { NoteReader } from '../../../lib/shell/thread/application-note.js'
import { takeAttachPort } from '../../../lib/shell/thread/attach-port.js'
import { ownFile } from '../../../lib/shell/thread/own-file.js'
import { ParentCalls } from '../../../lib/shell/thread/parent-calls.js'
import { HeartbeatWatch, startHeartbeat } from '../../../lib/shell/thread/thread-heartbeat.js'
import { FLAGS } from '../../../lib/shell/thread/thread-options.js'
import { replace } from '../../fake-process.js'

test('each call to the parent thread gets its own answer', async (t) => {
  const posted: object[] = []
  const calls = new ParentCalls((message) => posted.push(message))
  const [first, second] = [calls.lookUp(), calls.lookUp()]
  const asked = [calls.askArchive(true), calls.askArchive(false)]
  t.deepEqual(posted, [
    ...[1, 2].map((number) => ({ kind: 'lookUp', number })),
    ...[true, false].map((isFirst) => ({ kind: 'askArchive', isFirst })),
  ])
  calls.onListed({ kind: 'listed', number: 2, addresses: ['a'] })
  calls.onListed({ kind: 'listed', number: 1, addresses: [], failure: 'down' })
  await t.throwsAsync(first, { message: 'down' })
  t.deepEqual(await second, ['a'])
  const answers = [{ kind: 'empty' }, { kind: 'wait', waitingFor: 'b' }] as const
  for (const answer of answers) calls.onArchive(answer)
  t.deepEqual(await Promise.all(asked), [...answers])
})

test.serial('the notes of a second writer count once the first has closed or is silent', (t) => {
  const time = new VirtualTime(t)
  let post!: (event: object) => void
  const listen = (_: string, listener: typeof post) => (post = listener)
  replace(t, BroadcastChannel.prototype, 'addEventListener', listen)
  const reader = new NoteReader('dir', 1)
  t.teardown(() => reader.close())
  for (const [afterMs, writer, note, expected] of [
    [0, 'a', 1, 1],
    [1, 'a', 2, 2],
    [4999, 'b', 3, 2],
    [1, 'b', 4, 4],
    [0, 'b', undefined, undefined],
    [0, 'a', 5, 5],
  ] as const) {
    time.block(afterMs)
    post({ data: { writer, note } })
    t.is(reader.note, expected)
  }
})

test.serial('a thread whose disk hangs is silent at its next heartbeat', async (t) => {
  const time = new VirtualTime(t)
  const flags = new Int32Array(FLAGS)
  let isHanging = false
  startHeartbeat(flags, () => isHanging)
  await time.advance(500)
  const watch = new HeartbeatWatch(flags, () => undefined)
  t.is(await time.msUntil(() => watch.isSilent, 10_000), Infinity)
  isHanging = true
  t.is(await time.msUntil(() => watch.isSilent), 1000)
  isHanging = false
  t.is(await time.msUntil(() => !watch.isSilent), 1000)
})

test.serial('a message ends the silence of a hanging disk before the next heartbeat', async (t) => {
  const time = new VirtualTime(t)
  const flags = new Int32Array(FLAGS)
  let isHanging = true
  startHeartbeat(flags, () => isHanging)
  await time.advance(500)
  const changes: boolean[] = []
  const watch: HeartbeatWatch = new HeartbeatWatch(flags, () => changes.push(watch.isSilent))
  await time.advance(1700)
  isHanging = false
  watch.heard()
  await time.advance(10_000)
  t.deepEqual(changes, [true, false])
})

test('only a port of the same version of the package attaches a thread', (t) => {
  const portWith = (message: unknown) => {
    const { port1, port2 } = new MessageChannel()
    t.teardown(() => port1.close())
    port1.postMessage(message)
    return port2
  }
  for (const given of [null, 'port', {}, ...[null, 'a', {}, { kind: 'a' }].map(portWith)])
    t.is(takeAttachPort(given), undefined)
  t.throws(() => takeAttachPort(portWith({ kind: 'vivarium ticket', version: '0.0.1' })), {
    code: 'INSTALLATION',
    message:
      /^this code has vivarium \d\S+, but the replica of this process has 0\.0\.1: use the same version in the whole process$/,
  })
})

test('a file that a bundler has left out is reported with the settings of bundlers', (t) => {
  for (const moduleUrl of [undefined, import.meta.url])
    t.throws(() => ownFile('./a.cjs', moduleUrl), {
      code: 'INSTALLATION',
      message:
        "vivarium cannot find its file ./a.cjs; bundling causes this. Install vivarium beside the bundle and exclude it: esbuild --external:vivarium, externals of webpack and Rollup, or serverExternalPackages: ['vivarium'] of Next.js",
    })
  t.is(ownFile('./a.cjs', 'app://bundle/b.js').href, 'app://bundle/a.cjs')
})
