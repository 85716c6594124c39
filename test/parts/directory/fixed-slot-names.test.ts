/** The names of the sockets, locks and pipes through which processes meet. */
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readlinkSync, statSync, unlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import test from 'ava'
import { undoInterruptedExchange } from '../../../lib/app/tools/exchange.js'
import { markIncomplete } from '../../../lib/shell/directory/ensemble-file.js'
import { openLivenessSocket } from '../../../lib/shell/directory/liveness-socket.js'
import { SharedDirectory } from '../../../lib/shell/directory/shared-directory.js'
import { ListedSlots, SharedSlots } from '../../../lib/shell/directory/slots.js'
import { pipeAt } from '../../../lib/shell/platform/pipes.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { Departure } from '../../../lib/shell/thread/departure.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

test('the sockets and locks of a slot have fixed names', (t) => {
  const dir = temporaryDirectory(t)
  const shared = new SharedSlots(dir, 3)
  const listed = new ListedSlots(dir, { kind: 'listed', id: 12, listen: 'unix:/run/a', peers: [] })
  t.is(basename(shared.slot(12).listen), '12.sock')
  t.is(listed.slot(listed.observerIds[1]!).listen, 'unix:/run/65548.sock')
  t.deepEqual(
    [basename(shared.wantedPath), basename(listed.wantedPath)],
    ['wanted.lock', '12.wanted'],
  )
  t.is(new Departure(shared, 12, {} as never, undefined).stays.name, '12.stays')
  writeFileSync(join(dir, '12.lock'), '')
  const close = openLivenessSocket(dir, 12)
  t.true(existsSync(join(dir, '12.life')))
  close()
  t.false(existsSync(join(dir, '12.life')))
  for (const slots of [shared, listed]) slots.close()
})

test('a running recovery is recognized by the lock in its fresh folder', (t) => {
  const dir = temporaryDirectory(t)
  mkdirSync(join(dir, 'fresh'))
  markIncomplete(dir, [1], { former: 'former', fresh: 'fresh', isCleared: false })
  const lock = new SlotLock(join(dir, 'fresh', 'exchange.lock'))
  lock.acquire()
  t.throws(() => undoInterruptedExchange(dir), {
    code: 'SLOT_TAKEN',
    message: `another recovery runs in ${dir}`,
  })
  lock.release()
})

test('the name of a pipe is a fixed prefix and the id in its file', (t) => {
  const file = join(temporaryDirectory(t), '1.sock')
  writeFileSync(file, `${'a'.repeat(32)} ${'b'.repeat(32)} ${process.pid}\n`)
  t.is(pipeAt(file).name, String.raw`\\.\pipe\vivarium-` + 'a'.repeat(32))
})

onUnix('the link to a directory with a long path is named by its user, device and inode', (t) => {
  const dir = join(temporaryDirectory(t), 'x'.repeat(90))
  mkdirSync(dir)
  const directory = new SharedDirectory(dir)
  // Without its descriptor, it behaves as on a system without /proc.
  directory.close()
  const link = directory.shortName
  t.teardown(() => unlinkSync(link))
  const { dev, ino } = statSync(dir, { bigint: true })
  const hash = createHash('sha256').update(`${process.getuid!()} ${dev} ${ino}`).digest('hex')
  t.is(link, join(tmpdir(), `vivarium-${hash.slice(0, 16)}`))
  t.is(readlinkSync(link), dir)
})
