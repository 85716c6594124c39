// The requests with which `vivarium lock` waits for its turn, and the lease that it computes.
import test from 'ava'
import type { ServerSession } from '../../../lib/cli/connection/server-session.js'
import { LockContender } from '../../../lib/cli/lock/lock-contender.js'
import { LockLease, msUntil } from '../../../lib/cli/lock/lock-lease.js'

const OWN = '7-lock-0000000002'
const [FIRST, SECOND] = ['5-lock-0000000000', '6-lock-0000000001']

/** A request as `kind path`, and the body of its reply or the code of its error. */
type Step = readonly [request: string, reply: object | string]

const CREATED: Step = ['create2 /a/7-lock-', { path: `/a/${OWN}` }]
const HEARTBEAT: Step = ['multi', { results: [{ kind: 'check' }] }]
const listed = (...children: string[]): Step => ['getChildren2 /a', { children }]
const watched = (name: string): Step => [`exists /a/${name} watch`, { stat: { czxid: 42 } }]

/** Polls once. The contender must send exactly the requests of `steps`. */
async function poll(contender: LockContender, ...steps: Step[]): Promise<unknown> {
  const request = ({
    kind,
    path,
    watch,
  }: {
    kind: string
    path?: string
    watch?: boolean
  }): Promise<object> => {
    const [expected, body] = steps.shift() ?? []
    const sent = [kind, path, watch && 'watch'].filter(Boolean).join(' ')
    if (sent !== expected) throw new Error(`sent ${sent} in place of ${expected}`)
    return typeof body === 'string'
      ? Promise.reject(Object.assign(new Error('refused'), { code: body }))
      : Promise.resolve({ body })
  }
  const outcome = await contender
    .poll({ id: 7, request } as unknown as ServerSession)
    .catch((error: Error & { code?: string }) => `${error.code}: ${error.message}`)
  return steps.length === 0 ? outcome : { outcome, unsent: steps }
}

test('a contender watches the one before it, and a holder only itself', async (t) => {
  const contender = new LockContender('/a')
  t.deepEqual(
    await poll(
      contender,
      CREATED,
      HEARTBEAT,
      listed(OWN, SECOND, FIRST),
      watched(SECOND),
      watched(OWN),
    ),
    { token: '42', before: [FIRST, SECOND] },
  )
  const holding = { token: '42', before: [] }
  t.deepEqual(
    await poll(
      contender,
      HEARTBEAT,
      listed(FIRST, OWN),
      [watched(FIRST)[0], 'NO_NODE'],
      listed(OWN),
      watched(OWN),
    ),
    holding,
  )
  t.deepEqual(await poll(contender, HEARTBEAT, watched(OWN)), holding)
  t.is(
    await poll(contender, HEARTBEAT, [watched(OWN)[0], 'NO_NODE']),
    `NO_NODE: /a/${OWN} was deleted`,
  )
  t.is(await poll(contender, HEARTBEAT, [watched(OWN)[0], 'NO_AUTH']), 'NO_AUTH: refused')
  t.is(
    await poll(contender, ['multi', { results: [{ kind: 'error', err: -102 }] }]),
    `NO_AUTH: /a/${OWN} cannot be checked (-102)`,
  )
})

test('after a lost reply a contender looks for its znode, so it never waits behind itself', async (t) => {
  for (const search of [
    [listed(FIRST, OWN)],
    [listed(FIRST), CREATED],
    [['getChildren2 /a', 'NO_NODE'], CREATED],
  ] as Step[][]) {
    const contender = new LockContender('/a')
    t.is(await poll(contender, [CREATED[0], 'CONNECTION_LOSS']), 'CONNECTION_LOSS: refused')
    t.deepEqual(
      await poll(contender, ['sync /a', {}], ...search, HEARTBEAT, listed(OWN), watched(OWN)),
      { token: '42', before: [] },
    )
  }
})

test('a contender makes missing parents as containers, and notices that it was deleted', async (t) => {
  const gone: Step = ['multi', { results: [{ kind: 'error', err: -101 }] }]
  for (const reply of [{ path: '/a' }, 'NODE_EXISTS']) {
    t.is(
      await poll(
        new LockContender('/a'),
        [CREATED[0], 'NO_NODE'],
        ['createContainer /a', reply],
        CREATED,
        gone,
        listed(FIRST),
      ),
      `NO_NODE: /a/${OWN} was deleted`,
    )
  }
})

test('a heartbeat extends the lease only after three later ones that were due', (t) => {
  const lease = new LockLease(12_000, { mono: 0, wall: 50_000 })
  const { mono: lengthMs } = lease.end
  t.true(lengthMs < 12_000 && lengthMs > 10_000)
  t.deepEqual([lease.intervalMs, lease.graceMs], [1000, 1800])
  const rows = [
    [999, 0, 1000],
    [1000, 0, 2000],
    [2000, 0, 3000],
    [3500, 0, 4500],
    [4499, 0, 4500],
    [4500, 1000, 5500],
    [5500, 2000, 6500],
  ] as const
  for (const [sent, start, due] of rows) {
    lease.confirm({ mono: sent, wall: 50_000 + sent })
    t.deepEqual(
      [lease.end, lease.dueMono],
      [{ mono: start + lengthMs, wall: 50_000 + start + lengthMs }, due],
    )
  }
  const end = { mono: 100, wall: 1000 }
  t.deepEqual(
    [msUntil(end, { mono: 90, wall: 900 }), msUntil(end, { mono: 10, wall: 995 })],
    [10, 5],
  )
})
