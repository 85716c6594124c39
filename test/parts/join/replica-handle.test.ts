/** How `session.replica` closes, saves and reports. Its thread and its archive are fakes. */
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { VirtualTime, noting } from '../thread/virtual-time.js'
import { OpenReplica } from '../../../lib/app/join/replica-handle.js'
import { ThreadPort } from '../../../lib/app/join/thread-port.js'
import { replicasToSave } from '../../../lib/app/session/last-saves.js'
import { CLOSE_TIMEOUT_MS } from '../../../lib/app/session/lifecycle/session-chain.js'
import { View } from '../../../lib/app/view/view.js'
import { FLAGS } from '../../../lib/shell/thread/thread-options.js'
import { encodeViewInputs } from '../../../lib/shell/wire/port.js'
import { replace } from '../../fake-process.js'
import { temporaryDirectory } from '../../support.js'

const test = ava.serial
const LEADS = { id: 1, role: 'leading', epoch: 4, leader: 1, established: true, voter: true }
const ALONE = { voters: [1], connected: [], peers: [], clusterId: 'c' }
const STATUS = { ...LEADS, ...ALONE, lastLogged: 0, lastCommitted: 0, counters: {} }

function scene(t: ExecutionContext, hasArchive: boolean, port = new ThreadPort()) {
  const dir = temporaryDirectory(t)
  const time = new VirtualTime(t)
  const calls: string[] = []
  let end!: () => void
  const thread = {
    dir,
    gone: new Int32Array(FLAGS),
    send() {},
    free() {},
    ended: new Promise<void>((resolve) => (end = resolve)),
    leave: noting(calls, 'leave') as () => unknown,
    beginShutdown: noting(calls, 'shutdown'),
    close: (timeoutMs: number) => void [calls.push(`close ${timeoutMs}`), end()],
  }
  const archive = {
    follow() {},
    onStatus() {},
    stop: ({ leader }: { leader?: number }) => calls.push(`stop with leader ${leader}`),
    saveLast: noting(calls, 'save'),
    metrics: () => ({ archiveSaves: 3 }),
  }
  const given = hasArchive ? archive : undefined
  const replica = new OpenReplica(thread as never, port, {} as never, () => {}, {
    archive: given as never,
  })
  t.teardown(() => replica.close())
  const receive = (input: object) => port.batch(encodeViewInputs([input as never]))
  const report = (changes?: object) =>
    receive({ kind: 'status', status: { ...STATUS, ...changes } })
  return { dir, time, calls, thread, replica, receive, report }
}

test('an exit saves a replica that has had a leader, once, and leaves its View open', async (t) => {
  const { time, calls, replica, report } = scene(t, true)
  report({ leader: undefined })
  t.false(replicasToSave().has(replica))
  report()
  t.deepEqual([replicasToSave().has(replica), replica.metrics()['archiveSaves']], [true, 3])
  await Promise.all([replica.saveBeforeExit(), replica.saveBeforeExit(), replica.close()])
  t.deepEqual(calls, ['leave', 'stop with leader 1', `close ${CLOSE_TIMEOUT_MS}`, 'save'])
  await time.advance(10_000)
  t.deepEqual([replicasToSave().size, replica.status().leader, time.warnings], [0, 1, []])
})

test('an exit leaves a replica without an archive running', async (t) => {
  const { calls, replica, report } = scene(t, false)
  report()
  await replica.saveBeforeExit()
  t.deepEqual([calls, replica.isClosed, replicasToSave().size], [[], false, 0])
})

test('a close gives the thread the time that its sessions have left, and saves last', async (t) => {
  for (const [tookMs, leftMs] of [
    [300, 700],
    [1500, 0],
  ] as const) {
    const { time, calls, replica, report } = scene(t, true)
    report()
    replace(t, View.prototype, 'closeSessions', () => time.block(tookMs))
    await replica.closeWithin(1000)
    t.deepEqual(calls, ['shutdown false', 'leave', 'stop with leader 1', `close ${leftMs}`, 'save'])
  }
})

test('a silent thread has no leader, and is warned of once it has reported', async (t) => {
  const { dir, time, replica, receive, report } = scene(t, false)
  const events: string[] = []
  const removed = noting(events, 'removed')
  replica.on('quorum', noting(events, 'quorum')).on('divergence', noting(events, 'divergence'))
  replica.on('quorum', removed).off('quorum', removed)
  await time.advance(10_000)
  report()
  receive({ kind: 'divergence', zxid: 9 })
  t.deepEqual(time.warnings, [])
  t.is(await time.msUntil(() => replica.status().leader === undefined), 5000)
  report()
  t.deepEqual(events, ['quorum true', 'divergence 9', 'quorum false', 'quorum true'])
  t.deepEqual(time.warnings, [
    `the thread of the replica in ${dir} does not answer: its disk may hang. Writes of this process wait`,
  ])
})

test('a drain waits for the hand-over of the vote as for a job', async (t) => {
  const { time, calls, thread, replica } = scene(t, false)
  const jobs: object[] = []
  replace(t, replica.jobs, 'begin', (job: object) => jobs.push(job) && noting(calls, 'done'))
  replica.beginDrain()
  replica.leave()
  thread.leave = async () => {}
  replica.leave()
  await time.advance()
  t.deepEqual(jobs, [{ name: 'the hand-over of the vote', isStandby: true }])
  t.deepEqual(calls, ['shutdown true', 'leave', 'done '])
})

test('a failure before the handle exists is not lost', (t) => {
  const port = new ThreadPort()
  port.failed(new Error('early'))
  const { replica } = scene(t, false, port)
  t.deepEqual([replica.isEnding, replica.isClosed], [true, false])
  t.throws(() => replica.attach(), { code: 'REPLICA_FAILED' })
})
