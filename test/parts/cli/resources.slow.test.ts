// The commands that manage queues, schedules, stores, limits and settings by the names of `open`.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { escaped } from '../../../lib/core/base/brief.js'
import { acl, join, open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import type { Result } from './command-process.js'
import { COMMAND, jsonOf, serve, vivarium } from './support.js'

const HOSTILE = 'a/b\u001b[2J\u202e\nforged'
const AS_TERMINAL = 'data:text/javascript,process.stdin.isTTY=process.stderr.isTTY=true'

interface Service {
  readonly shared: Shared
  readonly place: readonly string[]
  /** The first argument is split at its spaces. */
  readonly run: (words: string, ...more: string[]) => Promise<Result>
  readonly json: (words: string, ...more: string[]) => Promise<unknown[]>
  readonly stop: () => unknown
}

async function service(t: ExecutionContext, flag: string): Promise<Service> {
  const dir = temporaryDirectory(t)
  const server = flag === '--connect' ? await serve(t, ['--dir', dir]) : undefined
  if (server) await vivarium(['create', flag, server.address, '/shop'])
  const servers = server && `${server.address}/shop`
  const shared = await open({
    ...(servers ? { connect: servers } : { dir }),
    timeout: 60_000,
    onError() {},
  })
  t.teardown(() => shared.zk.close({ timeout: 0 }))
  const place = [flag, servers ?? dir]
  const run: Service['run'] = (words, ...more) => vivarium([...words.split(' '), ...more, ...place])
  const json: Service['json'] = async (...args) => {
    const { code, stdout, stderr } = await run(...args, '--json')
    t.is(code, 0, stderr)
    return jsonOf(stdout)
  }
  return { shared, place, run, json, stop: () => server?.child.kill('SIGKILL') }
}

/** Makes a dead letter for each id, with that error. */
async function bury(shared: Shared, name: string, errors: Record<string, string>): Promise<void> {
  const queue = shared.queue<string>(name)
  for (const [id, error] of Object.entries(errors)) await queue.put(error, { id })
  let left = Object.keys(errors).length
  const worker = queue.work((error, item) => item.bury(new Error(error)).then(() => left--))
  await eventually('all are dead', () => left === 0)
  await worker.stop()
}

/**
 * Runs a command until it asks. The result types the answer, if there is one, and waits for the
 * end.
 */
async function asking(
  t: ExecutionContext,
  args: readonly string[],
): Promise<(answer?: string) => Promise<Omit<Result, 'stdout'>>> {
  const child = spawn(process.execPath, ['--import', AS_TERMINAL, COMMAND, ...args])
  t.teardown(() => void child.kill('SIGKILL'))
  const closed = once(child, 'close')
  let stderr = ''
  child.stderr.on('data', (chunk) => (stderr += String(chunk)))
  await eventually('it asks', () => stderr.includes('[y/N]'), 60_000)
  return async (answer) => {
    if (answer === '^C') child.kill('SIGINT')
    else if (answer !== undefined) child.stdin.end(answer)
    return { code: Number((await closed)[0]), stderr }
  }
}

for (const flag of ['--dir', '--connect']) {
  test.serial(
    `dead letters are grouped, and retried or cleared by error or id (${flag})`,
    async (t) => {
      const { shared, run, json } = await service(t, flag)
      const queue = shared.queue('mails')
      await bury(shared, 'mails', {
        a: '404 for o-1503',
        b: '503 for o-2',
        c: '503 for o-3',
        d: 'bad',
        e: 'bad',
      })
      await json('queue mails pause')
      t.like(await json('queue'), [{ name: 'mails', dead: 5, paused: true }])
      t.like(await json('queue mails'), [
        {
          errors: [
            { count: 2, error: 'bad' },
            { count: 1, error: '404 for o-1503' },
            { count: 1, error: '503 for o-2' },
            { count: 1, error: '503 for o-3' },
          ],
        },
      ])
      t.like(await json('queue mails get a'), [{ value: '404 for o-1503', state: 'dead' }])
      t.is((await json('queue mails list dead --count 2')).length, 2)
      t.is((await json('queue mails list dead --error 503')).length, 2)
      t.regex((await run('queue mails clear dead')).stderr, /would delete 5 dead letters/)
      t.is((await run('queue mails clear dead --yes --error', '')).code, 2)
      t.is((await run('queue mails clear dead --yes --id a --id typo')).code, 1)
      t.like(await json('queue mails retry --error', '503 for *'), [{ retried: 2, skipped: 0 }])
      t.like(await json('queue mails clear dead --yes --id a'), [{ deleted: 1 }])
      await queue.put('', { id: 'd', delay: 3_600_000 })
      t.like(await json('queue mails retry'), [{ retried: 1, skipped: 1 }])
      await json('queue mails run d')
      await json('queue mails resume')
      t.false(await queue.isPaused())
      t.deepEqual(await queue.counts(), { waiting: 4, running: 0, delayed: 0, dead: 1 })
    },
  )

  test.serial(`stores, limits and schedules are changed by name (${flag})`, async (t) => {
    const { shared, run, json } = await service(t, flag)
    const store = shared.store('carts', { ttl: 3_600_000 })
    await Promise.all([store.set('ann', 1), store.set('bob', Buffer.from('x'))])
    await json('store carts set ann [2]')
    t.regex((await run('store carts set ann 9007199254740993')).stderr, /would be rounded/)
    t.deepEqual(await store.get('ann'), [2])
    t.not((await store.entry('ann'))?.ttl, Infinity)
    t.like(await json('store carts get bob'), [{ base64: 'eA==' }])
    t.regex((await run('store carts clear')).stderr, /2 keys.*--yes/)
    await json('store carts delete bob --yes')
    t.deepEqual(await json('store carts list'), [{ key: 'ann' }])
    await json('store carts clear --yes')
    t.deepEqual(await store.keys(), [])

    const limit = shared.limit('logins', { limit: 3, interval: 3_600_000 })
    await Promise.all([limit.consume('bob'), limit.consume('ann', 3)])
    t.like(await json('limit logins list'), [{ key: 'ann', used: 3 }, { used: 1 }])
    t.is((await run('limit logins reset anne')).code, 1)
    await json('limit logins reset ann')
    t.like(await Promise.all([limit.peek('ann'), limit.peek('bob')]), [
      { remaining: 3 },
      { remaining: 2 },
    ])

    const running = shared.schedule('report', '0 0 29 2 *', () =>
      Promise.reject(new Error('no disk')),
    )
    const shows = (text: RegExp): Promise<unknown> =>
      eventually(text.source, async () => text.test((await run('schedule report')).stdout), 60_000)
    await shows(/processes +1/)
    await json('schedule report run')
    await shows(/error +no disk/)
    await running.stop()
    t.regex((await run('schedule report run')).stderr, /NO_PROCESS/)
  })

  test.serial(`settings take only JSON, and set warns of other data (${flag})`, async (t) => {
    const { shared, place, run, json } = await service(t, flag)
    t.regex((await run('settings flags set 1')).stderr, /NOT_FOUND.*--create/)
    await json('settings flags set 1 --create')
    const flags = await shared.settings<unknown>('flags', { initial: 0 })
    for (const text of ['{on:true}', '', '1e999', '[9007199254740993]', 'hunter2']) {
      const { code, stderr } = await run('settings flags set', text)
      t.deepEqual([code, stderr.includes('hunter2')], [2, false])
    }
    t.like(await run('settings flags'), { stdout: '1\n' })
    t.like(await run('set /settings/flags 2'), { code: 0, stderr: '' })
    await run('set /settings/flags 9007199254740993')
    t.regex((await run('settings flags')).stderr, /rounded/)
    t.regex((await run('set /settings/flags {on:true}')).stderr, /not JSON/)
    t.regex((await run('create /settings/more {')).stderr, /not JSON/)
    await shared.zk.setData('/settings/flags', '{on:true}')
    t.like(await json('settings'), [{ name: 'flags', unreadable: 'BAD_DATA' }])
    const file = Buffer.from('\uFEFF"saved"\r\n')
    t.like(await vivarium(['settings', 'flags', 'set', '-', ...place], file), { code: 0 })
    await eventually('the service has it', () => flags.value === 'saved')
    await json('settings flags reset --yes')
    await eventually('the initial value counts', () => flags.value === 0)
  })
}

test.serial('a mistyped name, action or option fails, and stores nothing', async (t) => {
  const { shared, run, json } = await service(t, '--connect')
  await shared.queue('mails').put(1)
  t.regex((await run('queue mail pause')).stderr, /NOT_FOUND.*"mail", only for "mails"/)
  for (const words of [
    'queue x retry',
    'queue mails get x',
    'queue mails run x',
    'store x set k 1',
    'limit x get k',
    'schedule x run',
  ])
    t.is((await run(words)).code, 1, words)
  for (const words of [
    'pause mails',
    'mails constructor',
    'mails clear --yes',
    'mails clear running',
    'mails retry x',
    'mails pause --id x',
  ])
    t.is((await run(`queue ${words}`)).code, 2, words)
  t.deepEqual(await json('queue'), [
    { name: 'mails', waiting: 1, running: 0, delayed: 0, dead: 0, paused: false },
  ])
  await json('queue empty pause --create')
  t.true(await shared.queue('empty').isPaused())
})

test.serial(
  'names, ids, values and errors neither steer a terminal nor forge a line',
  async (t) => {
    const { shared, run, json } = await service(t, '--connect')
    await bury(shared, HOSTILE, { [HOSTILE]: HOSTILE })
    for (const words of [
      [],
      ['typo'],
      [HOSTILE],
      [HOSTILE, 'list', 'dead'],
      [HOSTILE, 'get', HOSTILE],
      [HOSTILE, 'clear', 'dead'],
    ]) {
      const { stdout, stderr } = await run('queue', ...words)
      t.regex(stdout + stderr, /a\/b\\u001b\[2J\\u202e/)
      t.notRegex(stdout + stderr, /[^\P{Cc}\n]|\u202e|^forged/mu)
    }
    t.like(await json('queue', HOSTILE, 'get', HOSTILE), [{ id: HOSTILE, value: HOSTILE }])
  },
)

test.serial(
  'clear shows each error that it deletes, and spares one that arrives later',
  async (t) => {
    const { shared, place, run, json } = await service(t, '--dir')
    await bury(shared, 'mails', { a: 'API error 503', b: 'API error 404', [HOSTILE]: 'exit 137' })
    const all = /API error 503\n.*API error 404\n.*exit 137\n/
    t.regex((await run('queue mails clear dead')).stderr, all)
    t.like(await json('queue mails list dead --id', escaped(HOSTILE)), [{ id: HOSTILE }])
    const answer = await asking(t, ['queue', 'mails', 'clear', 'dead', ...place])
    await bury(shared, 'mails', { d: 'API error 500', e: 'API error 502' })
    t.regex((await answer('y\n')).stderr, all)
    const { stdout, stderr } = await run('queue mails clear dead --yes --id d')
    t.regex(stderr, /API error 500/)
    t.is(stdout, 'deleted 1 dead letter\n')
    t.like(await json('queue mails clear dead --yes --error', 'API error 502'), [
      { deleted: 1, errors: [{ count: 1, error: 'API error 502' }] },
    ])
  },
)

test.serial('a terminal is asked, and only the counted items are deleted', async (t) => {
  const { shared, place } = await service(t, '--connect')
  const queue = shared.queue('mails')
  await Promise.all([queue.put(1), queue.put(2)])
  const clear = ['queue', 'mails', 'clear', 'waiting', ...place]
  t.like(await (await asking(t, clear))('\n'), { code: 1 })
  t.like(await (await asking(t, clear))('^C'), { code: 130 })
  const answer = await asking(t, clear)
  await queue.put(3)
  t.regex((await answer('y\n')).stderr, /Delete 2 waiting items.*clearing: 100 %/s)
  t.like(await queue.counts(), { waiting: 1 })
})

test.serial('a command ends with code 3 if its server is gone', async (t) => {
  const { shared, place, run, stop } = await service(t, '--connect')
  await shared.queue('mails').put(1)
  const answer = await asking(t, [
    'queue',
    'mails',
    'clear',
    'waiting',
    ...place,
    '--timeout',
    '15000ms',
  ])
  await stop()
  t.like(await answer('y\n'), { code: 3 })
  t.like(await run('queue'), { code: 3 })
})

test.serial('the directory of a listed member gives access in spite of ACLs', async (t) => {
  const dir = temporaryDirectory(t)
  const listen = `tcp://127.0.0.1:${await freePorts(1)}`
  const zk = await join({
    dir,
    id: 1,
    listen,
    peers: { 1: listen },
    secret: 'the secret of the test',
  })
  t.teardown(() => zk.close({ timeout: 0 }))
  await zk.addAuth('digest', 'ann:secret')
  for (const path of ['/settings', '/settings/flags'])
    await zk.create(path, '1', { acl: acl.creatorAll })
  writeFileSync(`${dir}/secret`, 'the secret of the test\n', { mode: 0o600 })
  await vivarium(['settings', 'flags', 'set', '2', '--dir', dir, '--secret-file', `${dir}/secret`])
  await zk.sync('/')
  t.is(zk.getDataSync('/settings/flags', { encoding: 'utf8' }).data, '2')
})

test.serial('the command shows results and progress, and cancels a running job', async (t) => {
  const { shared, run, json } = await service(t, '--connect')
  const queue = shared.queue<string>('reports').withResults<string>()
  let signal: AbortSignal | undefined
  queue.work(
    async (value, item) => {
      item.progress(HOSTILE)
      if (value === 'long') await once((signal = item.signal), 'abort')
      return HOSTILE
    },
    { keepCompleted: { count: 9 } },
  )
  for (const id of ['a', 'b', 'long']) await queue.put(id, { id })
  await queue.result('b')
  await eventually('the long job runs', () => signal !== undefined)
  t.like(await json('queue'), [{ running: 1, completed: 2 }])
  t.like(await json('queue reports get a'), [{ state: 'completed', result: HOSTILE }])
  for (const state of ['completed', 'running'])
    t.true(
      (await run('queue reports list', state)).stdout.includes(escaped(JSON.stringify(HOSTILE))),
    )
  t.is((await run('queue reports cancel long')).code, 2)
  t.is((await run('queue reports cancel a --yes')).code, 1)
  await json('queue reports cancel long --yes')
  await eventually('its signal is aborted', () => signal!.aborted)
  t.like(await json('queue reports clear completed --yes --id a'), [{ deleted: 1 }])
  t.like(await json('queue reports list completed'), [{ id: 'b' }])
})

test.serial('the command removes stored schedules, and schedules that have stopped', async (t) => {
  const { shared, run, json } = await service(t, '--connect')
  await shared.queue('reports').schedule(HOSTILE, { every: 3_600_000 }, [1], { overlap: false })
  t.like(await json('queue'), [{ schedules: 1, overdue: 0 }])
  t.like(await json('queue reports schedules'), [{ id: HOSTILE, value: [1], overdue: false }])
  t.regex((await run('queue reports schedules')).stdout, /SKIPPED.*\n.* 0 /)
  t.true((await run('queue reports schedules')).stdout.includes(escaped(HOSTILE)))
  t.is((await run('queue reports unschedule typo --yes')).code, 1)
  await json('queue reports unschedule --yes', escaped(HOSTILE))
  t.deepEqual(await shared.queue('reports').schedules(), [])

  let hasRun = false
  const job = shared.schedule('tick', '* * * * * *', () => void (hasRun = true))
  await eventually('it has run', () => hasRun)
  t.regex((await run('schedule tick remove --yes')).stderr, /NOT_EMPTY/)
  await job.stop()
  await json('schedule tick remove --yes')
  t.deepEqual(await json('schedule'), [])
})

test.serial('`queue` lists an empty queue that has a worker', async (t) => {
  const { shared, json } = await service(t, '--dir')
  shared.queue('mails').work(() => undefined)
  const folder = '/zookeeper/workers/%2Fqueues%2Fmails'
  await eventually('it is shown', async () => !!(await shared.zk.exists(folder))?.numChildren)
  t.deepEqual(await json('queue'), [
    { name: 'mails', waiting: 0, running: 0, delayed: 0, dead: 0, paused: false, workers: 1 },
  ])
})
