// `vivarium lock`, with real processes. Its command must never run while another process has the
// lock.
import { execFileSync } from 'node:child_process'
import { readdirSync, rmSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'
import { GuardedCommand } from '../../../lib/cli/lock/guarded-command.js'
import { LockContender } from '../../../lib/cli/lock/lock-contender.js'
import type { ServerSession } from '../../../lib/cli/connection/server-session.js'
import { LockLease, later, msUntil, now } from '../../../lib/cli/lock/lock-lease.js'
import { serve } from '../../../lib/gateway/index.js'
import type { Gateway } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { Child, eventually, temporaryDirectory } from '../../support.js'
import { COMMAND, LONG_TIMEOUT, vivarium } from './support.js'
import { onUnix } from '../../systems.js'

const test = onUnix

interface Service {
  readonly dir: string
  readonly zk: Session
  readonly gateway: Gateway
  readonly at: readonly string[]
}

async function service(t: ExecutionContext): Promise<Service> {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir })
  const gateway = await serve(zk.replica, { port: 0 })
  t.teardown(async () => {
    await gateway.close()
    await zk.close({ timeout: 0 })
  })
  return { dir, zk, gateway, at: ['--connect', `127.0.0.1:${gateway.port}`, ...LONG_TIMEOUT] }
}

function lock(t: ExecutionContext, options: readonly string[], script: string): Child {
  return Child.start(t, COMMAND, ['lock', ...options, '/jobs/a', '--', 'sh', '-c', script])
}

/**
 * Ignores SIGTERM, has a child, and prints the pids of the guard, itself and the child. It ends by
 * itself at last.
 */
const STUBBORN = 'trap "" TERM; sleep 90 & echo $PPID $$ $!; wait'

async function stubborn(
  t: ExecutionContext,
  options: readonly string[],
): Promise<{ readonly child: Child; readonly guard: number; readonly pids: readonly number[] }> {
  const child = lock(t, options, STUBBORN)
  await eventually('the command runs', () => child.lines.length > 0)
  const [guard = NaN, ...pids] = (child.lines[0] ?? '').split(' ').map(Number)
  return { child, guard, pids }
}

function living(pids: readonly number[]): readonly string[] {
  const rows = execFileSync('ps', ['-A', '-o', 'pid=,stat='], { encoding: 'utf8' }).split('\n')
  return rows.filter((row) => pids.includes(Number.parseInt(row)) && !row.includes('Z'))
}

test('the command waits for the recipe Lock, gets a greater token, and gives its exit code', async (t) => {
  const { dir, zk } = await service(t)
  const first = await new Lock(zk, '/jobs/a').acquire()
  const child = lock(t, ['--dir', dir], 'echo $VIVARIUM_LOCK_TOKEN; exit 7')
  await eventually('it waits', () => child.stderr.includes('waits for the lock /jobs/a'))
  t.deepEqual(child.lines, [])
  await first.release()
  const { code, stdout } = await child.end()
  t.is(code, 7)
  const next = await new Lock(zk, '/jobs/a').tryAcquire()
  t.true(first.token < Number(stdout) && Number(stdout) < (next?.token ?? 0), stdout)
})

test('the command waits for the same znodes as the recipe Lock', async (t) => {
  const { zk, at } = await service(t)
  const labels = {
    '_c_9f-lock-': true,
    '0123abcd__lock__': true,
    '-72057594037927935-1-lock-': true,
    '0123abcd__rlock__': false,
    '7-latch-': false,
  }
  for (const [label, isContender] of Object.entries(labels)) {
    const path = `/${label}`
    await zk.create(path)
    await zk.create(`${path}/${label}`, '', { ephemeral: true, sequential: true })
    const { code } = await vivarium(['lock', ...at, '-n', '-E', '9', path, '--', 'true'])
    const handle = await new Lock(zk, path).tryAcquire()
    t.deepEqual([code, handle === undefined], [isContender ? 9 : 0, isContender], label)
  }
})

/** A server at which another session holds `/a`. It gives these sequence numbers to new znodes. */
function serverWith(numbers: string[], names: Set<string>): ServerSession {
  const bodyOf = ({ kind, path }: { readonly kind: string; readonly path: string }): object => {
    const made = kind === 'create2' ? path + (numbers.shift() ?? '') : path
    if (kind === 'create2') names.add(made.slice('/a/'.length))
    if (kind === 'delete') names.delete(path.slice('/a/'.length))
    return { path: made, children: [...names], results: [], stat: { czxid: 1 } }
  }
  const request = async (asked: { kind: string; path: string }): Promise<object> => {
    return { body: bodyOf(asked) }
  }
  return { id: 7, request } as unknown as ServerSession
}

test('the command does not take the lock if the server has exhausted its sequence numbers', async (t) => {
  const holder = '1-lock-2147483647'
  for (const last of ['2147483647', '-2147483648']) {
    const names = new Set([holder])
    const looking = new LockContender('/a').poll(serverWith([last, last], names))
    await t.throwsAsync(looking, {
      code: 'OVERLOADED',
      message: /no more sequence numbers for \/a/,
    })
    t.deepEqual([...names], [holder])
  }
  const earlier = '1-lock-2147483646'
  const counting = serverWith(['2147483647', '2147483648'], new Set([earlier]))
  t.deepEqual((await new LockContender('/a').poll(counting)).before, [earlier])
})

test('a lock that is taken, a missing program and wrong arguments have their exit codes', async (t) => {
  const { zk, at } = await service(t)
  const codeOf = async (...args: string[]): Promise<number> =>
    (await vivarium(['lock', ...at, ...args])).code
  await new Lock(zk, '/taken').acquire()
  t.is(await codeOf('-n', '/taken', '--', 'true'), 1)
  t.is(await codeOf('-w', '0.1s', '-E', '9', '/taken', '--', 'true'), 9)
  t.is(zk.getChildrenSync('/taken').children.length, 1)
  t.is(await codeOf('/free', '--', '/no/such/program'), 127)
  t.is(await codeOf('/free', 'true', '-n'), 2)
  t.is(await codeOf('free', '--', 'true'), 2)
  t.is(await codeOf('-w', 'soon', '/free', '--', 'true'), 2)
})

test('a signal goes to the command, and the lock is held until its last process has ended', async (t) => {
  const { zk, at } = await service(t)
  const script = '(trap "" TERM; echo up; exec sleep 90) & trap "echo $!; exit 5" TERM; wait'
  const child = lock(t, at, `trap "" TERM; ${script}`)
  await child.said('up')
  await eventually('the shell has ended', () => {
    child.process.kill('SIGTERM')
    return child.stderr.includes('has left running')
  })
  t.is(await new Lock(zk, '/jobs/a').tryAcquire(), undefined)
  process.kill(Number(child.lines[1]), 'SIGKILL')
  t.is((await child.end()).code, 5)
  t.truthy(await new Lock(zk, '/jobs/a').tryAcquire())
})

test('the command is killed if the znode of its lock is deleted', async (t) => {
  const { zk, at } = await service(t)
  const { child, pids } = await stubborn(t, at)
  await zk.delete(`/jobs/a/${zk.getChildrenSync('/jobs/a').children[0]}`)
  t.like(await child.end(), { code: 75 })
  t.regex(child.stderr, /LOCK_LOST: .* was deleted/)
  t.deepEqual(living(pids), [])
})

test('the lock continues at another server', async (t) => {
  const { zk, gateway } = await service(t)
  const other = await serve(zk.replica, { port: 0 })
  t.teardown(() => other.close())
  const servers = `127.0.0.1:${gateway.port},127.0.0.1:${other.port}`
  const child = lock(t, ['--connect', servers, ...LONG_TIMEOUT], 'echo up; exec sleep 90')
  await child.said('up')
  await gateway.close()
  await eventually('it has moved', () => other.connections().some(({ sessionId }) => sessionId))
  t.is(await new Lock(zk, '/jobs/a').tryAcquire(), undefined)
  child.process.kill('SIGINT')
  t.is((await child.end()).code, 130)
})

test('only --start-replica locks a stopped service, which waits for the lock when it starts', async (t) => {
  const dir = temporaryDirectory(t)
  await (await join({ dir })).close()
  t.is((await lock(t, ['--dir', dir], 'true').end()).code, 3)
  const child = lock(
    t,
    ['--dir', dir, '--start-replica', ...LONG_TIMEOUT],
    'echo up; exec sleep 90',
  )
  await child.said('up')
  const zk = await join({ dir })
  t.teardown(() => zk.close({ timeout: 0 }))
  t.is(await new Lock(zk, '/jobs/a').tryAcquire(), undefined)
  child.process.kill('SIGINT')
  t.is((await child.end()).code, 130)
  await new Lock(zk, '/jobs/a').acquire()
})

test('--start-replica does not lead a service without its archive', async (t) => {
  const dir = temporaryDirectory(t)
  await (await join({ dir, archive: temporaryDirectory(t) })).close()
  const { code, stderr } = await lock(t, ['--dir', dir, '--start-replica'], 'true').end()
  t.is(code, 2)
  t.regex(stderr, /needs VIVARIUM_ARCHIVE/)
})

test('--start-replica keeps the data of a service that has given up its archive', async (t) => {
  const dir = temporaryDirectory(t)
  const before = await join({ dir, archive: temporaryDirectory(t) })
  await before.create('/kept')
  await before.close()
  rmSync(`${dir}/archiving-state.json`)
  const { code, stderr } = await lock(t, ['--dir', dir, '--start-replica'], 'true').end()
  t.is(code, 0, stderr)
  const after = await join({ dir })
  t.teardown(() => after.close())
  t.truthy(await after.exists('/kept'))
})

test('--start-replica founds no ensemble in a mistyped directory', async (t) => {
  const empty = temporaryDirectory(t)
  for (const dir of [empty, `${empty}/missing`]) {
    const { code, stderr } = await lock(t, ['--dir', dir, '--start-replica'], 'true').end()
    t.is(code, 3)
    t.regex(stderr, /ensemble\.json is missing/)
  }
  t.deepEqual(readdirSync(empty), [])
})

const FAULTS: Readonly<Record<string, (pid: number, guard: number, of: Service) => unknown>> = {
  'vivarium is killed': (pid) => process.kill(pid, 'SIGKILL'),
  'vivarium is stopped': (pid) => process.kill(pid, 'SIGSTOP'),
  'the guard is killed': (_pid, guard) => process.kill(guard, 'SIGKILL'),
  'the guard is stopped and no server answers': (_pid, guard, { gateway }) => {
    process.kill(guard, 'SIGSTOP')
    return gateway.close()
  },
}

for (const [fault, cause] of Object.entries(FAULTS)) {
  test(`the command ends before another process gets the lock if ${fault}`, async (t) => {
    const ours = await service(t)
    const { child, guard, pids } = await stubborn(t, [...ours.at, '--session-timeout', '8000ms'])
    t.is(living(pids).length, 2)
    await cause(child.process.pid ?? NaN, guard, ours)
    await new Lock(ours.zk, '/jobs/a').acquire()
    t.deepEqual(living(pids), [])
    child.process.kill('SIGCONT')
    t.is((await child.end()).code, fault === 'vivarium is killed' ? null : 75)
  })
}

test.serial('a kill waits for a command whose start the guard has yet to report', async (t) => {
  const file = `${temporaryDirectory(t)}/pid`
  const words = ['sh', '-c', 'echo $$ > "$0"; exec sleep 90 >&- 2>&-', file]
  // From here, the event loop runs its timers before it reads the guard's report.
  await setImmediate()
  const run = {
    kind: 'run',
    words,
    env: process.env,
    end: later(now(), 90_000),
    graceMs: 0,
  } as const
  const command = new GuardedCommand(run, () => {})
  const blockUntilStarted = 'until [ -s "$0" ]; do sleep 0.05; done; cat "$0"'
  const pid = Number(execFileSync('sh', ['-c', blockUntilStarted, file], { timeout: 60_000 }))
  command.kill('why')
  t.deepEqual(await command.ended, { kind: 'killed', reason: 'why' })
  t.deepEqual(living([pid]), [])
})

test('a heartbeat extends the lease only when three later ones are decided', (t) => {
  const start = { mono: 0, wall: 5000 }
  const lease = new LockLease(12_000, start)
  const ends = [1000, 1001, 2000, 3000, 4000, 9000].map((ms) => {
    lease.confirm(later(start, ms))
    return lease.end.mono
  })
  t.deepEqual(ends, [11_000, 11_000, 11_000, 11_000, 12_000, 13_000])
  t.is(msUntil(lease.end, { mono: 9000, wall: 60_000 }), -42_000, 'the machine was suspended')
})
