/** What a View tells its callers and its gateway when it is full, diverged, failed or closed. */
import test from 'ava'
import { countGateway, hasGateway } from '../../../lib/app/view/gateway-count.js'
import { bindView, remoteSessions } from '../../../lib/app/view/gateway-sessions.js'
import { ViewSessions } from '../../../lib/app/view/session-table.js'
import { statusOf } from '../../../lib/app/view/status.js'
import { wholeState } from '../../../lib/app/view/whole-state.js'
import { scene, tick } from '../session/fake-replica.js'

function gateway() {
  const parts = scene()
  const events: unknown[] = []
  const note = (event: unknown): void => void events.push(event)
  const client = { auth: [], onEvent: note, onEnd: note }
  bindView(parts.handle, parts.view)
  const remote = remoteSessions(parts.handle)
  return { ...parts, remote, events, note, open: () => remote.open(4000, client) }
}

test('gateways and tools refuse anything but a replica of this library', (t) => {
  for (const other of [null, 'replica', {}] as never[]) {
    const [code, must] = ['BAD_ARGUMENTS', 'must be `session.replica`']
    t.throws(() => remoteSessions(other), {
      code,
      message: `the replica passed to a gateway ${must}`,
    })
    t.throws(() => wholeState(other), { code, message: `the replica argument ${must}` })
    t.false(hasGateway(other))
  }
  const { handle } = gateway()
  const close = countGateway(handle)
  t.deepEqual([hasGateway(handle), close(), hasGateway(handle)], [true, undefined, false])
})

test('a gateway keeps its clients without a leader, but not with a wrong state', async (t) => {
  const { replica, view, remote, events, open } = gateway()
  const state = () => [remote.isServing, remote.isReadable, ...events.splice(0)]
  t.deepEqual(state(), [false, false])
  await t.throwsAsync(open, { code: 'CONNECTION_LOSS' })
  replica.snapshot()
  replica.lead()
  await open()
  replica.look()
  t.deepEqual(state(), [false, true])
  replica.lead()
  replica.otherSession()
  replica.deliverCorrupted()
  t.deepEqual(state(), [false, false, 'failed'])
  await t.throwsAsync(open, { code: 'CONNECTION_LOSS' })
  replica.snapshot()
  t.deepEqual(state(), [true, true])
  view.close()
  t.false(remote.isReadable)
  await t.throwsAsync(open, { code: 'SESSION_CLOSED' })
})

test('a remote session gets no answers after its connection or its replica has ended', async (t) => {
  for (const end of ['detach', 'close', 'expire'] as const) {
    const { replica, view, events, note, open } = gateway()
    replica.lead()
    const session = await open()
    const use = (): void => {
      session.request({ kind: 'sync', isTxn: true }, note)
      session.read(() => note('read'))
    }
    replica.holdsRequests = true
    use()
    await tick()
    if (end === 'detach') session.detach()
    else if (end === 'close') await view.closeSessions(0)
    else replica.expire(session.id)
    replica.commit()
    replica.deliver()
    session.read(() => note('late'))
    t.deepEqual(events, { detach: [], close: ['failed'], expire: ['expired'] }[end])
  }
})

test('a remote session gets the answers that its View has missed from a snapshot', async (t) => {
  const { replica, events, note, open } = gateway()
  replica.lead()
  const session = await open()
  replica.holdsTxns = true
  session.request({ kind: 'delete', path: '/a', version: -1 }, ({ kind }) => note(kind))
  session.read(() => note('read'))
  await tick()
  t.deepEqual(events, [])
  replica.snapshot()
  t.deepEqual(events, ['error', 'read'])
  for (const length of [4096, 4097]) session.addWatch('/'.padEnd(length, 'x'), 'data')
  t.deepEqual(
    [...session.watchedPaths()].map(({ length }) => length),
    [4096],
  )
})

test('a snapshot refuses to attach a session that has ended or moved meanwhile', (t) => {
  const table = new ViewSessions(
    () => undefined,
    () => undefined,
  )
  const lost: unknown[] = []
  Object.assign(table, {
    requested: {
      size: 3,
      attachments: () => [1, 2, 3].map((session) => ({ session, from: 5 })),
      lost: (session: number, { code }: { code: string }) => lost.push(`${session} ${code}`),
    },
  })
  table.onSnapshot({
    sessions: new Map([
      [1, { attached: 5 }],
      [2, { attached: 6 }],
    ]),
  } as never)
  t.deepEqual(lost, ['2 SESSION_MOVED', '3 SESSION_EXPIRED'])
})

test('remote clients leave the last thousand of ten thousand sessions to the process', async (t) => {
  const { replica, view, handle, open } = gateway()
  const request = (count: number): void => {
    for (let index = 0; index < count; index++) view.request({} as never, {} as never)
  }
  replica.lead()
  request(9000)
  const refusals = [open()] as Promise<unknown>[]
  request(1000)
  refusals.push(handle.openSession())
  replica.look()
  for (const [index, limit] of [9000, 10_000].entries())
    await t.throwsAsync(refusals[index]!, {
      code: 'OVERLOADED',
      message: `too many sessions: the limit is ${limit}`,
    })
})

test('a View whose port throws fails once with that error, and sends nothing more', async (t) => {
  const { replica, view, failures, open } = gateway()
  replica.lead()
  replica.send = () => {
    throw 'the port is broken'
  }
  await t.throwsAsync(open, { code: 'REPLICA_FAILED' })
  view.fail(new Error('later'))
  t.deepEqual([failures, view.status().error], [[new Error('the port is broken')], failures[0]])
  t.true(replica.isClosed)
})

test('a status shows the adopted members, and the optional fields only if they are set', (t) => {
  const { view } = scene()
  const peers = [{ id: 2, adopter: 1 }, { id: 3, adopter: 2 }, { id: 4 }]
  const reported = { id: 1, peers, counters: {}, isSettled: false }
  const status = statusOf(view, reported as never, 0, undefined)
  t.deepEqual([status.adopted, status.settled], [[2], false])
  t.deepEqual(
    ['settled', 'error'].filter((key) => key in view.status()),
    [],
  )
})
