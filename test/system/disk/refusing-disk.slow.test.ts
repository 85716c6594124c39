/**
 * The rest of a process whose replica's disk fails: other threads, adopted replicas, and the
 * process's end.
 */
import { rmSync } from 'node:fs'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { CAN_LIMIT_FILE_SIZE, limitFileSize } from '../../file-size-limit.js'
import { listed } from '../listed.js'
import { Remote } from '../remote.js'
import { Child, codeOf, eventually, pause, programPath, temporaryDirectory } from '../../support.js'
import type { Reaction } from './refusing-disk-program.js'
import { join } from 'vivarium'
import { sqliteIn } from '../../parts/storage/support.js'

const test = CAN_LIMIT_FILE_SIZE ? ava : ava.skip

/** This timeout only guards against a hang. */
const HANG_MS = 120_000

function start(t: ExecutionContext, dir: string, size: number, reaction: Reaction): Child {
  t.timeout(2 * HANG_MS)
  const program = programPath('system/disk/refusing-disk-program.js')
  return Child.start(t, program, [dir, String(size), reaction])
}

async function endsWithoutRejections(t: ExecutionContext, child: Child): Promise<void> {
  child.process.kill('SIGTERM')
  const { code, stderr } = await child.end(HANG_MS)
  t.is(code, 0, stderr)
  t.is(child.lines.at(-1), '[0,0]')
}

test('the sessions of other threads continue too', async (t) => {
  const child = start(t, temporaryDirectory(t), 1, 'goes on')
  await child.said('ready', HANG_MS)
  limitFileSize(child.process.pid, 0)
  await child.said('refused 3', HANG_MS)
  limitFileSize(child.process.pid, 'unlimited')
  await endsWithoutRejections(t, child)
})

test('a process that hosts another vote recovers both', async (t) => {
  const dir = temporaryDirectory(t)
  const children = [1, 2, 3].map(() => start(t, dir, 3, 'goes on'))
  await Promise.all(children.map((child) => child.said('ready', HANG_MS)))
  const [last = t.fail(), ...others] = children
  await Promise.all(others.map((child) => child.kill()))
  await last.said('hosts 1', HANG_MS)
  limitFileSize(last.process.pid, 0)
  // The first of the two to write meets the error; the other may then have nothing to write.
  await pause(1000)
  limitFileSize(last.process.pid, 'unlimited')
  await endsWithoutRejections(t, last)
})

for (const [reaction, expected] of [
  ['closes', 0],
  ['exits', 3],
] as const) {
  test(`a process that ${reaction} while its disk fails ends and releases its directory`, async (t) => {
    const dir = temporaryDirectory(t)
    const child = start(t, dir, 1, reaction)
    await child.said('ready', HANG_MS)
    limitFileSize(child.process.pid, 0)
    const { code, stderr } = await child.end(HANG_MS)
    t.is(code, expected, stderr)
    const zk = await join({ dir })
    t.is(await codeOf(zk.setData('/', 'y')), 'RESOLVED')
    await zk.close()
  })
}

test('a database that replaces a lost one keeps the voters of the ensemble, despite wrong options', async (t) => {
  const root = temporaryDirectory(t)
  const [first, second] = await Promise.all([1, 2, 3].map((id) => Remote.join(t, listed(root, id))))
  await first!.kill()
  const options = listed(root, 1)
  const misled = await Remote.join(t, {
    ...options,
    peers: { ...options.peers, 4: `unix:${root}/4.sock` },
  })
  limitFileSize(misled.process.pid, 0)
  for (const name of ['1.db', '1.db-wal']) rmSync(`${options.dir}/${name}`)
  await second!.call('create', '/a', '')
  await eventually('its disk has failed', async () => !(await misled.call('status')).established)
  limitFileSize(misled.process.pid, 'unlimited')
  await eventually(
    'it follows again',
    async () => (await misled.call('status')).established,
    HANG_MS,
  )
  await misled.kill()
  const storage = sqliteIn(options.dir)
  t.deepEqual(storage.open().voterIds, [1, 2, 3])
  storage.close()
})
