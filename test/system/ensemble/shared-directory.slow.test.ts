/**
 * Processes that share a directory find each other by the directory itself: under any path of any
 * length, also after a move. A copy is another directory.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { joinWith } from '../../../lib/app/join/join.js'
import type { Session } from '../../../lib/app/session/session.js'
import { HIDE_PROC, afterMounts, testWithMounts } from '../../mounts.js'
import { Remote, agreed } from '../remote.js'
import type { RemoteOptions } from '../remote.js'
import { temporaryDirectory } from '../../support.js'
import { IS_LINUX, onLinux, onUnix } from '../../systems.js'

/** The tests run serially, because each starts several processes. */
const test = ava.serial

/**
 * Runs a command in a mount namespace of its own, after these mounts. They stand for a container.
 */
function container(mounts: string): RemoteOptions {
  return { wrapper: afterMounts(mounts) }
}

function made(...parts: readonly string[]): string {
  const path = join(...parts)
  mkdirSync(path, { recursive: true })
  return path
}

/** Checks that the processes form one ensemble, then ends them. */
async function expectOne(t: ExecutionContext, remotes: readonly Remote[]): Promise<void> {
  await remotes[0]!.call('create', '/shared', '')
  await agreed(remotes)
  for (const remote of remotes) t.true(await remote.call('exists', '/shared'))
  t.deepEqual(
    await Promise.all(remotes.map((remote) => remote.close())),
    remotes.map(() => 0),
  )
}

onUnix.serial(
  'processes find each other despite a path of 300 characters, a link to it and separate temporary directories',
  async (t) => {
    const base = temporaryDirectory(t)
    const dir = made(base, 'd'.repeat(140), 'e'.repeat(160))
    symlinkSync(dir, join(base, 'link'))
    // Without /proc, each process needs a link with a short path.
    const short = temporaryDirectory(t, '/tmp')
    const remotes = await Promise.all(
      [dir, join(base, 'link'), dir].map((path, index) => {
        const TMPDIR = made(short, `tmp-${index}`)
        const env = { TMPDIR, DEBUG: 'vivarium:*', DEBUG_COLORS: 'no' }
        return Remote.join(t, { dir: path, size: 3 }, { env })
      }),
    )
    await expectOne(t, remotes)
    for (const index of [0, 1, 2])
      t.is(readdirSync(join(short, `tmp-${index}`)).length, IS_LINUX ? 0 : 1)
    // Messages contain the path, and not the name by which a process reaches the directory.
    for (const { output } of remotes) t.notRegex(output, /\/proc\/self\/fd/)
    t.true(remotes[0]!.output.includes(`listens on unix:${IS_LINUX ? dir : short}/`))
  },
)

onLinux.serial(
  'a directory that is moved while its processes run is found at its new path, and leaves nothing at the old one',
  async (t) => {
    const base = temporaryDirectory(t)
    const [old, dir] = [join(base, 'old'), join(base, 'new')]
    const first = await Remote.join(t, { dir: old })
    await first.call('create', '/before', '')
    renameSync(old, dir)
    await expectOne(t, [first, await Remote.join(t, { dir })])
    t.false(existsSync(old))
    renameSync(dir, old)
    const zk = await joinWith({ dir: old }, {})
    t.deepEqual(zk.getChildrenSync('/').children.sort(), ['before', 'shared', 'zookeeper'])
    await zk.close()
    t.false(existsSync(dir))
  },
)

test('a copy is a separate ensemble, also if the original runs', async (t) => {
  const base = temporaryDirectory(t)
  const open = (name: string): Promise<Session> => joinWith({ dir: join(base, name) }, {})
  await (await open('original')).close()
  cpSync(join(base, 'original'), join(base, 'copy'), { recursive: true })
  const copy = await open('copy')
  const original = await open('original')
  await original.create('/original', '')
  // The copy includes the socket files.
  t.is(spawnSync('cp', ['-r', join(base, 'original'), join(base, 'live-copy')]).status, 0)
  const liveCopy = await open('live-copy')
  await liveCopy.create('/copy', '')
  t.is(original.replica.status().role, 'leading')
  t.false(copy.existsSync('/original') !== null)
  t.true(liveCopy.existsSync('/original') !== null)
  t.false(original.existsSync('/copy') !== null)
  await Promise.all([copy, original, liveCopy].map((zk) => zk.close()))
})

testWithMounts(
  'containers that share a volume form one ensemble, under any path, each with its own /tmp',
  async (t) => {
    const base = temporaryDirectory(t)
    const volume = made(base, 'volume')
    const env = { TMPDIR: made(base, 'tmp') }
    const remotes: Remote[] = []
    for (const dir of [made(base, 'data'), made(base, 's'.repeat(150)), made(base, 'data')]) {
      const mounts = `mount --bind "${volume}" "${dir}" && mount -t tmpfs tmpfs "${env.TMPDIR}"`
      remotes.push(await Remote.join(t, { dir }, { ...container(mounts), env }))
    }
    await expectOne(t, remotes)
  },
)

testWithMounts('processes with and without /proc find each other', async (t) => {
  const base = temporaryDirectory(t)
  const env = { TMPDIR: made(base, 'tmp') }
  const hidden = { ...container(HIDE_PROC), env }
  for (const dir of [made(base, 'short'), made(base, 'l'.repeat(150))]) {
    const remotes = await Promise.all(
      [hidden, {}, hidden].map((options) => Remote.join(t, { dir, size: 3 }, options)),
    )
    await expectOne(t, remotes)
  }
  // One link for the directory whose path is too long.
  t.is(readdirSync(env.TMPDIR).length, 1)
})
