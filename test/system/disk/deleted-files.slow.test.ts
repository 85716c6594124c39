/**
 * Files of a directory are deleted or replaced while its processes run, in every kind of
 * deployment.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  readlinkSync,
  symlinkSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join as pathOf } from 'node:path'
import type { ExecutionContext } from 'ava'
import { join } from 'vivarium'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'
import { restore } from '../../../lib/app/tools/backup.js'
import { holderOf } from '../../../lib/shell/directory/slot-holder.js'
import { eventually, freePorts, pause, rootPath, temporaryDirectory } from '../../support.js'
import { onLinux, onUnix as test } from '../../systems.js'
import { listed } from '../listed.js'
import { Remote } from '../remote.js'

const { serial } = test

/** Longer than a replica needs to notice a deletion and to put the files back. */
const NOTICED_MS = 1500

/**
 * For a process that is stopped while others start, which can outlast the default timeout on a busy
 * machine.
 */
const LONG_TIMEOUT = { sessionTimeout: 60_000 }

interface Deployment {
  /** The options of each process. The files of the first one's directory are deleted. */
  readonly processes: (root: string) => JoinOptions[] | Promise<JoinOptions[]>
  /** The first process is killed before the deletions, so that another one hosts its slot. */
  readonly isAdopted?: boolean
}

function sharing(count: number, size: number) {
  return (root: string) =>
    Array.from({ length: count }, () => ({ dir: pathOf(root, 'data'), size }))
}

const DEPLOYMENTS: Record<string, Deployment> = {
  'one voter and an observer': { processes: sharing(2, 1) },
  'an adopted voter': { processes: sharing(2, 1), isAdopted: true },
  'three voters in one directory': { processes: sharing(3, 3) },
  'three listed members': {
    processes: (root) => [1, 2, 3].map((id) => listed(root, id)),
  },
  'a listed member with a second process and its socket in the directory': {
    processes: (root) => {
      const listen = `unix:${pathOf(root, 'data', 'member.sock')}`
      const options = { dir: pathOf(root, 'data'), id: 1, listen, peers: { 1: listen } }
      return [options, options]
    },
  },
  'an instance with two processes': {
    processes: async (root) => {
      const listen = `127.0.0.1:${await freePorts(1)}`
      const options = {
        dir: pathOf(root, 'data'),
        discover: [listen],
        founders: 1,
        listen,
        secret: 'the secret of the test',
      }
      return [options, options]
    },
  },
}

/** Starts the processes in order, so that the first one has the first slot. */
async function startAll(t: ExecutionContext, all: readonly JoinOptions[]) {
  const remotes: Remote[] = []
  const joining = []
  for (const options of all) {
    const remote = Remote.start(t)
    remotes.push(remote)
    joining.push(remote.join(options))
    const isHolder = (name: string) =>
      holderOf({ lockPath: pathOf(options.dir, name) }).pid === remote.pid
    await eventually(
      'the process has a slot',
      () =>
        remote.id > 0 ||
        namesIn(options.dir)
          .filter((name) => name.endsWith('.lock'))
          .some(isHolder),
    )
  }
  await Promise.all(joining)
  return remotes
}

/**
 * The output without the warning of a process that has waited for the next one to start, as it does
 * on a busy machine.
 */
function outputAfterStart({ output }: Remote) {
  return output.replace(/^.*VivariumWarning: .* waits for .*\n\(Use `node --trace-warnings.*\n/, '')
}

function namesIn(dir: string) {
  return existsSync(dir) ? readdirSync(dir).sort() : []
}

function areBack(dir: string, names: readonly string[]) {
  return eventually(`${names.join(', ')} are back`, () =>
    names.every((name) => existsSync(pathOf(dir, name))),
  )
}

async function warned(remote: Remote, pattern: RegExp) {
  await eventually(`a warning matches ${pattern}`, () => pattern.test(remote.output))
  return pattern.exec(remote.output)!
}

function hasFailed(remote: Remote) {
  return eventually(
    'the session has failed',
    async () => (await remote.call('state')).state === 'failed',
  )
}

/** Returns the children of `/` in the backup that a process has named. */
async function rescuedBy(t: ExecutionContext, remote: Remote) {
  const [, file] = await warned(remote, /was saved in (\S+\.backup)\./)
  const dir = temporaryDirectory(t)
  await restore(file!, dir, { afterToken: 'none', voterIds: [1] })
  const zk = await join({ dir })
  const { children } = await zk.getChildren('/')
  await zk.close()
  return children
}

for (const [title, { processes, isAdopted }] of Object.entries(DEPLOYMENTS)) {
  test(`every deleted file comes back, alone and together, and no write is lost: ${title}`, async (t) => {
    t.timeout(300_000)
    const all = await processes(temporaryDirectory(t))
    const dir = all[0]!.dir
    const remotes = await startAll(t, all)
    if (isAdopted === true) await remotes.shift()!.kill()
    const last = remotes.at(-1)!
    await last.call('create', '/counter', '')
    await last.call('create', '/lock', '', { ephemeral: true })
    await pause(NOTICED_MS)
    // Nobody holds these locks now. They are created when they are needed.
    const names = namesIn(dir).filter((name) => !/lent|wanted/.test(name))

    for (const name of names) {
      rmSync(pathOf(dir, name))
      await last.call('create', `/after-${name}`, '')
      await areBack(dir, names)
      await pause(500)
    }
    await last.call('startWriter', '/counter', 10)
    rmSync(dir, { recursive: true })
    await areBack(dir, names)
    const { writes } = await last.call('stopWriter')

    // The sessions have survived, and a new process finds the ensemble.
    for (const remote of remotes) await remote.call('sync')
    const next = await Remote.join(t, all[0]!)
    await next.call('sync')
    t.true(await next.call('exists', '/lock'))
    t.regex(remotes[0]!.output, /was deleted or replaced while it was in use/)

    await Promise.all([next, ...remotes].map((remote) => remote.kill()))
    const [restarted] = await startAll(t, all)
    await restarted!.call('sync')
    t.is(await restarted!.call('data', '/counter'), String(writes - 1))
    const children = await restarted!.call('children', '/')
    t.deepEqual(
      names.filter((name) => !children.includes(`after-${name}`)),
      [],
    )
  })
}

for (const size of [1, 3]) {
  serial(
    `if another ensemble takes the directory, all processes give up their locks and write a backup: size ${size}`,
    async (t) => {
      const all = sharing(
        3,
        size,
      )(temporaryDirectory(t)).map((one) => ({ ...one, ...LONG_TIMEOUT }))
      const remotes = await startAll(t, all)
      await remotes[2]!.call('create', '/order', 'paid')
      for (const remote of remotes) await remote.call('sync')
      await pause(NOTICED_MS)
      for (const remote of remotes) remote.stop()
      rmSync(all[0]!.dir, { recursive: true })
      const [next] = await startAll(t, all)
      await next!.call('create', '/new', '')
      const before = namesIn(all[0]!.dir)
      for (const remote of remotes) remote.continue()

      for (const remote of remotes) {
        await hasFailed(remote)
        t.regex(
          (await remote.call('status')).error?.message ?? '',
          /other data has taken their place.*rescued-/,
        )
        t.true((await rescuedBy(t, remote)).includes('order'))
      }
      t.deepEqual(
        namesIn(all[0]!.dir).filter((name) => !name.startsWith('rescued-')),
        before,
      )
      await next!.call('create', '/newer', '')
      t.is(outputAfterStart(next!), '')
    },
  )
}

for (const deleted of ['.', '1.db']) {
  serial(
    `an observer founds no empty ensemble if the voter dies at the deletion of ${deleted}`,
    async (t) => {
      const all = sharing(2, 1)(temporaryDirectory(t))
      const [voter, observer] = await startAll(t, all)
      await observer!.call('create', '/order', 'paid')
      await pause(NOTICED_MS)
      voter!.stop()
      rmSync(pathOf(all[0]!.dir, deleted), { recursive: true })
      await voter!.kill()

      await hasFailed(observer!)
      t.regex(observer!.output, /no voter has put its database back/)
      t.false(existsSync(pathOf(all[0]!.dir, '1.db')))
      t.true((await rescuedBy(t, observer!)).includes('order'))
    },
  )
}

test('a database that is replaced by an old copy is put back, and the copy is kept', async (t) => {
  const root = temporaryDirectory(t)
  const dir = pathOf(root, 'data')
  await (await Remote.join(t, { dir })).close()
  cpSync(pathOf(dir, '1.db'), pathOf(root, 'old.db'))
  const remote = await Remote.join(t, { dir })
  await remote.call('create', '/order', 'paid')
  renameSync(pathOf(root, 'old.db'), pathOf(dir, '1.db'))
  const [, aside] = await warned(remote, /had taken its place is now (\S+)\. /)
  t.true(existsSync(aside!))
  await remote.kill()
  t.is(await (await Remote.join(t, { dir })).call('data', '/order'), 'paid')
})

for (const [ending, size] of [
  ['close', 1],
  ['close', 3],
  ['exit', 1],
] as const) {
  serial(
    `a test that deletes its directory before ${ending} is quiet, and leaves nothing behind: size ${size}`,
    async (t) => {
      const root = temporaryDirectory(t)
      const remotes = await startAll(t, sharing(3, size)(root))
      await pause(NOTICED_MS)
      rmSync(pathOf(root, 'data'), { recursive: true })
      // The last processes close without a leader, which takes longer than a rescue.
      const end = async (remote: Remote) => {
        if (ending === 'close') return remote.close()
        await remote.call('exit')
        return (await remote.ended).code
      }
      t.deepEqual(await Promise.all(remotes.map(end)), [0, 0, 0])
      t.deepEqual([namesIn(root), ...remotes.map(outputAfterStart)], [[], '', '', ''])
    },
  )
}

/**
 * Deletes like `rm -r` on a slow disk. Returns false, without the last step, if this process was
 * held up for so long that a replica may take the deletion for finished.
 */
async function deleteSlowly(dir: string) {
  let last = performance.now()
  let longestMs = 0
  for (const name of namesIn(dir)) {
    rmSync(pathOf(dir, name), { force: true })
    longestMs = Math.max(longestMs, performance.now() - last)
    last = performance.now()
    await pause(60)
  }
  const names = namesIn(dir)
  if (Math.max(longestMs, performance.now() - last) > 200) return false
  if (names.length > 0) throw new Error(`created during the deletion: ${names.join(', ')}`)
  rmdirSync(dir)
  return true
}

for (const hasArchive of [false, true]) {
  serial(`no file appears during a slow deletion: archive ${hasArchive}`, async (t) => {
    t.timeout(300_000)
    const dir = pathOf(temporaryDirectory(t), 'data')
    const archive = hasArchive ? temporaryDirectory(t) : undefined
    const remote = await Remote.join(t, { dir, archive, ...LONG_TIMEOUT })
    await remote.call('create', '/order', 'paid')
    const hasSaved = async () => 'archiveAgeMs' in (await remote.call('metrics'))
    if (hasArchive) await eventually('it has saved', hasSaved)
    await eventually('the save has ended', () => !namesIn(dir).includes('archiving-1'))
    const names = namesIn(dir).filter((name) => /\d\.(db|lock|life)$/.test(name))
    // These come last, so the deletion goes on for longer than a tick of the archive after the
    // replica's files are gone.
    for (let n = 0; n < 20; n++) writeFileSync(pathOf(dir, `own-${n}`), '')
    // A repetition would meet the next save, so a run that was held up only shows that the files
    // come back.
    if (!(await deleteSlowly(dir))) t.log('the machine is too busy for an even deletion')
    await areBack(dir, names)
    await remote.call('sync')
    t.is(await remote.call('data', '/order'), 'paid')
  })
}

serial('a close that waits for a leader puts nothing back', async (t) => {
  const root = temporaryDirectory(t)
  const remotes = await startAll(t, sharing(3, 3)(root))
  for (const remote of remotes.slice(1)) remote.stop()
  rmSync(pathOf(root, 'data'), { recursive: true })
  t.is(await remotes[0]!.close(), 0)
  t.deepEqual(namesIn(root), [])
})

serial('vivarium serve keeps the data if it is stopped right after a deletion', async (t) => {
  const dir = pathOf(temporaryDirectory(t), 'data')
  const first = await Remote.join(t, { dir })
  await first.call('create', '/order', 'paid')
  await first.close()
  const server = spawn(process.execPath, [
    rootPath('dist/module/cli.js'),
    'serve',
    '--dir',
    dir,
    '--client-port',
    '0',
  ])
  t.teardown(() => server.kill('SIGKILL'))
  await once(server.stdout, 'data')
  rmSync(dir, { recursive: true })
  server.kill('SIGTERM')
  await once(server, 'exit')
  t.is(await (await Remote.join(t, { dir })).call('data', '/order'), 'paid')
})

serial(
  'a deleted link to the directory comes back, and a second ensemble in its place ends the replica',
  async (t) => {
    const root = temporaryDirectory(t)
    const dir = pathOf(root, 'data')
    mkdirSync(pathOf(root, 'real'))
    symlinkSync('real', dir)
    const remote = await Remote.join(t, { dir, ...LONG_TIMEOUT })
    rmSync(dir)
    await warned(remote, /created again \(the link /)
    t.is(readlinkSync(dir), 'real')
    remote.stop()
    rmSync(dir)
    await Remote.join(t, { dir })
    remote.continue()
    await hasFailed(remote)
    t.regex((await remote.call('status')).error?.message ?? '', /other data has taken their place/)
  },
)

serial('a directory that is moved to the place of its link stays in use', async (t) => {
  const root = temporaryDirectory(t)
  const dir = pathOf(root, 'data')
  mkdirSync(pathOf(root, 'real'))
  symlinkSync('real', dir)
  const remote = await Remote.join(t, { dir })
  remote.stop()
  rmSync(dir)
  renameSync(pathOf(root, 'real'), dir)
  remote.continue()
  await pause(NOTICED_MS)
  await remote.call('create', '/order', 'paid')
  t.notRegex(remote.output, /deleted/)
})

for (const [deleted, ending] of [
  ['.', 'drain'],
  ['1.db', 'close'],
] as const) {
  serial(`${ending} right after the deletion of ${deleted} keeps the data`, async (t) => {
    const dir = pathOf(temporaryDirectory(t), 'data')
    const remote = await Remote.join(t, { dir })
    await remote.call('create', '/order', 'paid')
    rmSync(pathOf(dir, deleted), { recursive: true })
    await remote.call(ending)
    await warned(remote, /It was put back/)
    t.is(await (await Remote.join(t, { dir })).call('data', '/order'), 'paid')
  })
}

test('a restored directory has its former mode, and a second join of the process shares its replica', async (t) => {
  const dir = pathOf(temporaryDirectory(t), 'data')
  mkdirSync(dir)
  chmodSync(dir, 0o2770)
  const remote = await Remote.join(t, { dir })
  rmSync(dir, { recursive: true })
  await areBack(dir, ['1.life'])
  t.is(statSync(dir).mode & 0o7777, 0o2770)
  t.is((await remote.call('join', { dir }, undefined)).id, 1)
})

test('a replica that cannot put its files back writes a backup into the temporary directory', async (t) => {
  const [root, elsewhere] = [temporaryDirectory(t), temporaryDirectory(t)]
  const remote = await Remote.join(
    t,
    { dir: pathOf(root, 'app', 'data') },
    { env: { TMPDIR: elsewhere } },
  )
  await remote.call('create', '/order', 'paid')
  remote.stop()
  rmSync(pathOf(root, 'app'), { recursive: true })
  cpSync(process.argv[1]!, pathOf(root, 'app'))
  remote.continue()
  await hasFailed(remote)
  t.true((await rescuedBy(t, remote)).includes('order'))
  t.is(namesIn(elsewhere).length, 1)
})

for (const title of [
  'a listed member with a second process and its socket in the directory',
  'one voter and an observer',
  'an instance with two processes',
]) {
  serial(`a moved directory does not count as deleted: ${title}`, async (t) => {
    const root = temporaryDirectory(t)
    const remotes = await startAll(t, await DEPLOYMENTS[title]!.processes(root))
    renameSync(pathOf(root, 'data'), pathOf(root, 'moved'))
    await pause(NOTICED_MS)
    await remotes[1]!.call('create', '/order', 'paid')
    t.deepEqual(namesIn(root), ['moved'])
    for (const { output } of remotes) t.notRegex(output, /deleted/)
  })
}

onLinux('a directory that was moved comes back at its new place', async (t) => {
  const root = temporaryDirectory(t)
  const remote = await Remote.join(t, { dir: pathOf(root, 'data') })
  await remote.call('create', '/order', 'paid')
  renameSync(pathOf(root, 'data'), pathOf(root, 'moved'))
  await pause(NOTICED_MS)
  rmSync(pathOf(root, 'moved'), { recursive: true })
  await areBack(pathOf(root, 'moved'), ['1.db', '1.sock'])
  t.deepEqual(namesIn(root), ['moved'])
  t.is(await (await Remote.join(t, { dir: pathOf(root, 'moved') })).call('data', '/order'), 'paid')
})
