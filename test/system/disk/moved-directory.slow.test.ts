/** The path that a running process has opened comes to lead somewhere else. */
import { cpSync, lstatSync, mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import { join } from 'vivarium'
import { backup, checkBackup } from 'vivarium/admin'
import { vivarium } from '../../parts/cli/support.js'
import { eventually, pause, temporaryDirectory } from '../../support.js'
import { onLinux, onUnix } from '../../systems.js'
import { Remote } from '../remote.js'

/** Longer than a replica needs to check its path. */
const NOTICED_MS = 1000

function fails(remote: Remote) {
  return eventually('the replica has failed', async () => 'error' in (await remote.call('status')))
}

function redirect(link: string, target: string) {
  symlinkSync(target, `${link}.new`)
  renameSync(`${link}.new`, link)
}

onLinux(
  'a second ensemble at the configured path stops the first, but a move does not',
  async (t) => {
    const app = pathOf(temporaryDirectory(t), 'app')
    const [dir, moved] = [pathOf(app, 'data'), pathOf(`${app}.old`, 'data')]
    const voter = await Remote.join(t, { dir })
    const old = await Remote.join(t, { dir })
    // The remaining process runs two replicas, and both must stop.
    await voter.kill()
    await old.call('create', '/before', '')
    renameSync(app, `${app}.old`)
    await pause(NOTICED_MS)
    mkdirSync(dir, { recursive: true })
    await pause(NOTICED_MS)
    await old.call('create', '/order', 'paid')

    const next = await Remote.join(t, { dir })
    await fails(old)
    await t.throwsAsync(old.call('create', '/late', ''), { code: 'REPLICA_FAILED' })
    await eventually('no replica runs there', async () =>
      (await vivarium(['status', '--dir', moved])).stderr.includes('no replica runs'),
    )

    await Promise.all([old.kill(), next.kill()])
    renameSync(dir, `${dir}.aside`)
    renameSync(moved, dir)
    t.is(await (await Remote.join(t, { dir })).call('data', '/order'), 'paid')
  },
)

onUnix('a switch of releases stops a replica only if it leads to other data', async (t) => {
  const root = temporaryDirectory(t)
  for (const name of ['shared', 'a', 'b', 'c']) mkdirSync(pathOf(root, name))
  for (const name of ['a', 'b']) symlinkSync('../shared', pathOf(root, name, 'data'))
  const current = pathOf(root, 'current')
  redirect(current, 'a')
  const remote = await Remote.join(t, { dir: pathOf(current, 'data') })
  redirect(current, 'b')
  rmSync(pathOf(root, 'a'), { recursive: true })
  await pause(NOTICED_MS)
  await t.notThrowsAsync(remote.call('create', '/order', 'paid'))

  await Remote.join(t, { dir: pathOf(root, 'other') })
  symlinkSync('../other', pathOf(root, 'c', 'data'))
  redirect(current, 'c')
  await fails(remote)
})

onLinux('the backup of a session has its own ensemble after a move', async (t) => {
  const root = temporaryDirectory(t)
  const [dir, file] = [pathOf(root, 'data'), pathOf(root, 'backup')]
  const zk = await join({ dir })
  t.teardown(() => zk.close())
  renameSync(dir, pathOf(root, 'moved'))
  mkdirSync(dir)
  await backup(zk, file)
  t.is((await checkBackup(file)).origin.clusterId, zk.replica.status().clusterId)
})

onUnix('a move by copying and deleting warns of the copy, and works after a stop', async (t) => {
  const root = temporaryDirectory(t)
  const [dir, moved] = [pathOf(root, 'data'), pathOf(root, 'moved')]
  const move = () => {
    cpSync(dir, moved, { recursive: true, filter: (file) => !lstatSync(file).isSocket() })
    rmSync(dir, { recursive: true })
  }
  const remote = await Remote.join(t, { dir })
  move()
  await eventually('it warns', () => remote.output.includes('It was put back'))
  t.regex(remote.output, /start no process on that copy/)
  await remote.call('create', '/order', 'paid')
  await remote.kill()
  renameSync(moved, `${moved}.aside`)
  move()
  t.is(await (await Remote.join(t, { dir: moved })).call('data', '/order'), 'paid')
})
