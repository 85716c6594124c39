/**
 * Permissions of directories: files are private whatever the directory's mode, and a refused user
 * learns the reason.
 */
import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  chownSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import ava from 'ava'
import { DirectoryArchive } from '../../../lib/app/archive/directory-archive.js'
import { FileCalls } from '../../../lib/app/archive/file-calls.js'
import { joinWith } from '../../../lib/app/join/join.js'
import { afterMounts, testWithMounts } from '../../mounts.js'
import { canRunAs } from '../../other-user.js'
import { Remote, RemoteError } from '../remote.js'
import type { RemoteOptions } from '../remote.js'
import { eventually, temporaryDirectory } from '../../support.js'

/** One at a time: some need processes of several users. */
const test = ava.serial

const TEAM = 20_000

/** Returns the options that run a process as that user, with the group `TEAM`. */
function as(user: number): RemoteOptions {
  const ids = ['--reuid', `${user}`, '--regid', `${user}`, '--groups', `${TEAM}`]
  // A change of the user clears the signal by which `unshare --kill-child` ends the process.
  return { wrapper: ['setpriv', '--pdeathsig=keep', ...ids] }
}

/** Only root can switch to other users, and they must be able to read this program. */
function canBeOthers(): boolean {
  const [command = '', ...args] = as(20_001).wrapper ?? []
  return canRunAs(20_001, TEAM) && spawnSync(command, [...args, 'true']).status === 0
}

const withOtherUsers = canBeOthers() ? test : test.skip

function made(mode: number, group: number, ...parts: readonly string[]): string {
  const path = join(...parts)
  mkdirSync(path)
  if (group !== 0) chownSync(path, 0, group)
  chmodSync(path, mode)
  return path
}

function modeOf(path: string): string {
  return (statSync(path).mode & 0o7777).toString(8)
}

function modesIn(dir: string): string[] {
  return [...new Set(readdirSync(dir).map((name) => modeOf(join(dir, name))))]
}

async function refusalOf(remote: Remote, dir: string): Promise<string> {
  try {
    await remote.join({ dir })
    return 'joined'
  } catch (error) {
    return error instanceof RemoteError ? `${error.code}: ${error.message}` : String(error)
  }
}

test('an existing directory keeps its mode, and new directories and files are private', async (t) => {
  const base = temporaryDirectory(t)
  const existing = made(0o755, 0, base, 'existing')
  const usual = { wrapper: ['sh', '-c', 'umask 002 && exec "$0" "$@"'] }
  for (const dir of [existing, join(base, 'parent', 'new')]) {
    const remote = await Remote.join(t, { dir }, usual)
    t.true(readdirSync(dir).includes('1.sock'))
    t.deepEqual(modesIn(dir), ['600'])
    t.is(await remote.close(), 0)
  }
  t.is(modeOf(existing), '755')
  t.is(modeOf(join(base, 'parent')), '775')
  t.is(modeOf(join(base, 'parent', 'new')), '700')
})

withOtherUsers(
  'a volume that a group may write to works for each user of the group, also after a crash',
  async (t) => {
    const base = temporaryDirectory(t)
    chmodSync(base, 0o755)
    // With and without the bit that gives new files the group of the directory.
    for (const dir of [made(0o2775, TEAM, base, 'volume'), made(0o770, TEAM, base, 'team')]) {
      const first = await Remote.join(t, { dir }, as(20_001))
      await first.call('create', '/kept', 'kept')
      t.deepEqual(modesIn(dir), ['660'])
      t.true(readdirSync(dir).every((name) => statSync(join(dir, name)).gid === TEAM))
      const guest = await Remote.join(t, { dir }, as(20_002))
      t.is(await guest.call('data', '/kept'), 'kept')
      await Promise.all([first.kill(), guest.kill()])
      const second = await Remote.join(t, { dir }, as(20_002))
      t.is(await second.call('data', '/kept'), 'kept')
      t.is(await second.close(), 0)
    }
  },
)

withOtherUsers(
  'a permission error names the owner, the mode and the required access',
  async (t) => {
    const base = temporaryDirectory(t)
    chmodSync(base, 0o755)
    const user = 'EACCES: user 20001 \\(groups 20000, 20001\\) must be allowed to'
    const remote = Remote.start(t, as(20_001))
    const expectRefusal = async (dir: string, what: string): Promise<void> => {
      t.regex(await refusalOf(remote, dir), new RegExp(`STORAGE: .*${user} ${what}`))
    }
    const own = made(0o755, 0, base, 'own')
    const whose = 'which belongs to user 0 \\(group 0\\) and has mode'
    await expectRefusal(own, `read and write ${own}, ${whose} 0755`)
    await expectRefusal(join(own, 'new', 'er'), `read and write ${own}, ${whose} 0755`)
    const closed = made(0o700, 0, base, 'closed')
    await expectRefusal(join(closed, 'new'), `enter ${closed}, ${whose} 0700`)

    // The files of an earlier process of another user.
    const team = made(0o2775, TEAM, base, 'team')
    await (await joinWith({ dir: team }, {})).close()
    for (const name of ['ensemble.json', '1.db', '1.lock']) {
      const path = join(team, name)
      const mode = name === 'ensemble.json' ? 0o600 : 0o640
      chmodSync(path, mode)
      await expectRefusal(
        team,
        `read and write ${path}, .*group 20000\\) and has mode 0${mode.toString(8)}`,
      )
      chmodSync(path, 0o660)
    }
    await remote.join({ dir: team })
    t.is(await remote.close(), 0)
  },
)

testWithMounts('the error for a read-only file system says that it is read-only', async (t) => {
  const dir = temporaryDirectory(t)
  const mount = `mount --bind "${dir}" "${dir}" && mount -o remount,bind,ro "${dir}"`
  const remote = Remote.start(t, { wrapper: afterMounts(mount) })
  t.regex(await refusalOf(remote, dir), new RegExp(`STORAGE: .*EROFS: ${dir} is on a read-only`))
  t.regex(await refusalOf(remote, join(dir, 'new')), /STORAGE: .*EROFS: /)
  t.is(await remote.release(), 0)
})

test('a directory in which other users could replace the data is refused', async (t) => {
  const base = temporaryDirectory(t)
  const open = made(0o777, 0, base, 'open')
  // Nobody else can enter `base` yet.
  await (await joinWith({ dir: open }, {})).close()
  chmodSync(base, 0o755)
  const refusal = { code: 'STORAGE', message: /every user .*mode 0777.*chmod o-w/ }
  const archive = new DirectoryArchive(open, new FileCalls(false))
  await t.throwsAsync(joinWith({ dir: open }, {}), refusal)
  await t.throwsAsync(archive.list(new AbortController().signal), refusal)
  chmodSync(open, 0o775)
  await (await joinWith({ dir: open }, {})).close()
})

withOtherUsers('a world-writable volume works in a container, and only there', async (t) => {
  const base = temporaryDirectory(t)
  chmodSync(base, 0o755)
  for (const mode of [0o777, 0o2777]) {
    const dir = made(mode, TEAM, base, `empty dir ${mode}`)
    const mounted = ['sh', '-c', `mount --bind "${dir}" "${dir}" && exec "$0" "$@"`]
    const start = (...flags: string[]): Remote =>
      Remote.start(t, { wrapper: ['unshare', '-m', ...flags, ...mounted, ...as(20_001).wrapper!] })
    if (readlinkSync('/proc/self/ns/pid') === 'pid:[4026531836]')
      t.regex(await refusalOf(start(), dir), /every user/)
    const container = start('--pid', '--fork', '--kill-child', '--mount-proc')
    t.is(await refusalOf(container, dir), 'joined')
    t.is(await container.close(), 0)
    // A file that another user of the container has planted.
    writeFileSync(join(dir, '1.db-wal'), '')
    chownSync(join(dir, '1.db-wal'), 20_002, 20_002)
    chmodSync(join(dir, '1.db-wal'), 0o666)
    const next = start('--pid', '--fork', '--kill-child', '--mount-proc')
    t.regex(await refusalOf(next, dir), /1\.db-wal belongs to user 20002/)
  }
})

test('the files of a copy are closed to other users, and so are those of an archive', async (t) => {
  const base = temporaryDirectory(t)
  const [dir, archive] = [made(0o755, 0, base, 'data'), made(0o755, 0, base, 'archive')]
  await (await joinWith({ dir }, {})).close()
  writeFileSync(join(dir, 'notes.txt'), '')
  for (const name of readdirSync(dir)) chmodSync(join(dir, name), 0o666)
  const wrapper = ['sh', '-c', 'umask 0 && exec "$0" "$@"']
  const remote = await Remote.join(t, { dir, archive }, { wrapper })
  await eventually('it has saved', () => readdirSync(dir).includes('archiving-report.json'))
  t.is(await remote.close(), 0)
  const open = readdirSync(dir).filter((name) => modeOf(join(dir, name)) !== '600')
  t.deepEqual([open, modesIn(archive)], [['notes.txt'], ['600']])

  const shared = made(0o770, 0, base, 'shared')
  const files = new DirectoryArchive(shared, new FileCalls(false))
  await files.create('a', new Blob(['a']), new AbortController().signal)
  t.deepEqual(modesIn(shared), ['660'])
})

test('a directory that is common to all users is refused for a new ensemble', async (t) => {
  const base = temporaryDirectory(t)
  const common = made(0o1777, 0, base, 'common')
  await t.throwsAsync(joinWith({ dir: common }, {}), {
    code: 'STORAGE',
    message: /mode 1777.*a directory of its own/,
  })
  t.deepEqual(readdirSync(common), [])
  // Data that is there already opens.
  chmodSync(common, 0o700)
  await (await joinWith({ dir: common }, {})).close()
  chmodSync(common, 0o1777)
  await (await joinWith({ dir: common }, {})).close()
})
