/** Storage with real processes, which are killed, have a full disk, or compete for a slot. */
import { spawn, spawnSync } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { Random } from '../../../lib/core/base/random.js'
import { assertEqual } from '../wire/equal.js'
import { plain } from '../wire/plain.js'
import { IS_THOROUGH } from '../../thorough.js'
import { entriesOf, sqliteIn, temporaryDirectory, zxids, zxidsOf } from './support.js'

const CHILD = fileURLToPath(new URL('child.js', import.meta.url))
const KILLS = IS_THOROUGH ? 20 : 6

test('all acknowledged writes survive a kill -9, also after a tool has opened the file', async (t) => {
  const directory = temporaryDirectory(t)
  const random = new Random(9)
  let acknowledged = 0
  for (let kill = 0; kill < KILLS; kill++) {
    const child = start(t, 'write', directory)
    const lines = linesOf(child)
    const opened = await lines.next()
    t.like(opened.value, { damage: undefined })
    t.true((opened.value as { last: number }).last >= acknowledged)
    setTimeout(() => child.kill('SIGKILL'), random.integer(60))
    for await (const line of lines) acknowledged = (line as { last: number }).last
    if (random.integer(2) === 0) look(directory)
  }
  const storage = sqliteIn(directory)
  const recovered = storage.open()
  storage.close()
  t.is(recovered.damage, undefined)
  t.is(recovered.incarnation, KILLS + 1)
  t.log(`${KILLS} kills, ${acknowledged} entries acknowledged, ${recovered.entries.length} found`)
  t.true(acknowledged > KILLS)
  t.true(recovered.entries.length >= acknowledged)
  assertEqual(t, plain(recovered.entries), entriesOf(1, 1, recovered.entries.length, 500))
})

test('after the disk was full nothing more is written, and acknowledged writes survive', (t) => {
  const directory = temporaryDirectory(t)
  // The limit for the size of files has the effect of a full disk. Its signal is ignored, so that
  // the write fails.
  const command = `trap '' XFSZ; ulimit -f 1000; exec "$0" "$1" fill "$2"`
  const args = ['-c', command, process.execPath, CHILD, directory]
  const { stdout, status } = spawnSync('bash', args, { encoding: 'utf8' })
  t.is(status, 0)
  const { code, last, latched } = JSON.parse(stdout) as Record<string, unknown>
  t.is(code, 'STORAGE')
  t.true(latched)
  t.true(Number(last) > 10)

  const storage = sqliteIn(directory)
  const recovered = storage.open()
  storage.close()
  t.is(recovered.damage, undefined)
  t.deepEqual(zxidsOf(recovered).slice(0, Number(last)), zxids(1, 1, Number(last)))
})

test('a slot is refused while its owner lives, also after the owner has read its own files', async (t) => {
  const directory = temporaryDirectory(t)
  const owner = start(t, 'hold', directory)
  t.is((await linesOf(owner).next()).value, 'open')
  t.is(attempt(directory), 'SLOT_TAKEN')
  owner.kill('SIGKILL')
  await once(owner, 'exit')
  t.is(attempt(directory), 'OPEN')
})

/** SQLite moves the write-ahead log into the database and removes it. */
function look(directory: string): void {
  const database = connect(join(directory, '1.db'))
  database.prepare('SELECT count(*) FROM log').get()
  database.close()
}

function start(t: ExecutionContext, what: string, directory: string): ChildProcess {
  const child = spawn(process.execPath, [CHILD, what, directory], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.teardown(() => child.kill('SIGKILL'))
  return child
}

function attempt(directory: string): unknown {
  const { stdout } = spawnSync(process.execPath, [CHILD, 'attempt', directory], {
    encoding: 'utf8',
  })
  return JSON.parse(stdout)
}

/** Only complete lines, because the kill may have cut off the last one. */
async function* linesOf(child: ChildProcess): AsyncGenerator<unknown> {
  let rest = ''
  for await (const chunk of child.stdout ?? []) {
    const lines = (rest + String(chunk)).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) yield JSON.parse(line)
  }
}
