/** Whose directory it is after a deletion, and what a slot rescues when it fails or closes. */
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { makeDirectory } from '../../../lib/shell/directory/data-directory.js'
import { memoryUseOf } from '../../../lib/shell/directory/slot-holder.js'
import { SharedSlots } from '../../../lib/shell/directory/slots.js'
import { VoterDatabases, recordRescue } from '../../../lib/shell/directory/voter-databases.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { DELETION_ADVICE, SlotFiles } from '../../../lib/shell/thread/slot-files.js'
import { temporaryDirectory } from '../../support.js'

const LED = { established: true }

/** Opens a slot of two voters. A step removes (`-1.db`), creates (`+`) or locks (`!`) a file. */
function scene(t: ExecutionContext, id: number, steps: string, status: object = {}) {
  const base = temporaryDirectory(t)
  const dir = makeDirectory(join(base, 'data'))
  const slots = new SharedSlots(dir, 2)
  const warnings: string[] = []
  const files = new SlotFiles(slots, slots.slot(id), 'shared', (text) => warnings.push(text))
  files.hold()
  const storage = files.storage({ replicaId: id, voterIds: [1, 2] })
  storage.open()
  const close = (isExit?: boolean) => void [storage.close(), files.release(isExit)]
  t.teardown(() => void [close(), slots.close()])
  files.status = { clusterId: 'c', voters: [1, 2], established: false, ...status } as never
  writeFileSync(join(dir, '2.db'), '')
  files.remember()
  for (const step of steps.split(' ').filter(Boolean)) {
    // `+2.db=c` also records the file as a rescued database of cluster `c`.
    const [name = '', clusterId] = step.slice(1).split('=')
    const path = join(dir, name)
    // A file that is moved aside keeps its inode, so no new file can be mistaken for it.
    if (step.startsWith('-')) renameSync(path, join(base, name))
    else if (step.startsWith('+')) writeFileSync(path, '')
    else {
      const lock = new SlotLock(path)
      lock.acquire()
      t.teardown(() => lock.release())
    }
    if (clusterId !== undefined) recordRescue(path, path, clusterId)
  }
  return { base, dir, files, warnings, close, slot: slots.slot(id) }
}

function savedIn(dir: string): string {
  const name = readdirSync(dir).find((each) =>
    /^rescued-\d{8}T\d{6}\.\d{3}Z-\d\.backup$/.test(each),
  )
  return `Its state up to zxid 0:0 was saved in ${dir}/${name}. Copy that file to a safe place. If no other member has the data, end all processes, move the directory aside, and pass the backup with the highest zxid to \`vivarium restore\``
}

test('a directory is foreign only if the files of another ensemble have replaced its own', (t) => {
  for (const [expected, id, steps, status] of [
    ['own', 1, '-1.db -1.lock'],
    ['own', 1, '-1.db -1.lock -2.db +3.db +65537.db-wal +a65537.db'],
    ['own', 1, '-1.db +1.db'],
    ['own', 1, '-1.lock !1.lock'],
    ['own', 1, '-1.db -1.lock +65537.db'],
    ['own', 1, '-1.db -1.lock -2.db +2.db=c'],
    ['foreign', 1, '-1.db -1.lock -2.db +2.db=other'],
    ['foreign', 1, '-1.db -1.lock -2.db +65537.db'],
    ['foreign', 1, '-1.db -1.lock +1.db'],
    ['foreign', 1, '-1.db -1.lock !1.lock'],
    ['own', 3, '+1.db'],
    ['own', 3, '-2.db', { voters: [1, 2, 9] }],
    ['waiting', 3, '-2.db'],
    ['waiting', 3, '-2.db +2.db', LED],
    ['foreign', 3, '-2.db +2.db'],
  ] as const)
    t.is(scene(t, id, steps, status).files.ownership(), expected, `replica ${id}: ${steps}`)
})

test('a database that is put back is recognized by the record of its cluster', (t) => {
  const { dir, files, warnings } = scene(t, 1, '-1.db -1.db-wal -1.pid -ensemble.json')
  files.storage({ replicaId: 1, voterIds: [1, 2] })
  t.deepEqual(warnings, [
    `the database ${dir}/1.db was deleted or replaced while it was in use (1.db, 1.db-wal). It was put back, and this process keeps writing to it. If the directory was moved to another file system, start no process on that copy, which gets no further writes. ${DELETION_ADVICE}`,
  ])
  t.deepEqual(files.missingEssentialFiles(), [])
  t.deepEqual(
    ['c', 'other'].map((clusterId) => new VoterDatabases().find(dir, [1], clusterId)),
    ['own', 'unknown'],
  )
  t.true(existsSync(join(dir, '1.pid')))
})

test('a drain writes a backup if the database cannot come back, and no leader has it', (t) => {
  for (const [id, steps, status, reason] of [
    [1, '-1.db -1.lock +1.db', LED, 'other data has taken their place'],
    [3, '-3.db -2.db', {}, 'no voter has put its database back'],
    [3, '-3.db -2.db', LED, undefined],
  ] as const) {
    const { dir, files, warnings, close } = scene(t, id, steps, status)
    const deletion = `files of ${dir} were deleted or replaced while replica ${id} was running`
    t.throws(() => files.storage({ replicaId: id, voterIds: [1, 2] }), { code: 'STORAGE' })
    files.isDraining = true
    close()
    t.deepEqual(warnings, reason ? [`${deletion}, and ${reason}. ${savedIn(dir)}`] : [])
  }
})

test('a failure writes one backup, and only if the data is not safe in the directory', (t) => {
  for (const steps of ['', '-3.db', '-2.db']) {
    const { dir, files, warnings, close } = scene(t, 3, steps)
    const reason = files.rescueBeforeFailure('it fails', () => warnings.push('gives up its locks'))
    close()
    t.is(reason, steps ? `it fails. ${savedIn(dir)}` : 'it fails')
    t.deepEqual(warnings, steps ? ['gives up its locks', reason] : [])
  }
})

test.serial('a failure says why no backup could be written', (t) => {
  const { base, dir, files } = scene(t, 1, '')
  rmSync(dir, { recursive: true })
  for (const path of [dir, join(base, 'tmp')]) writeFileSync(path, '')
  const { TMPDIR } = process.env
  process.env['TMPDIR'] = join(base, 'tmp')
  const reason = files.rescueBeforeFailure('it fails', () => {})
  if (TMPDIR === undefined) delete process.env['TMPDIR']
  else process.env['TMPDIR'] = TMPDIR
  t.regex(reason, /^it fails\. No backup of its state could be written: ENOTDIR.*\/data\//)
})

test('the pid file says when a tree is no longer shared, and outlasts only an exit', (t) => {
  for (const isExit of [true, false]) {
    const { files, slot, close } = scene(t, 1, '')
    files.recordIncarnation(7, { worker: 'w', sharesTree: true })
    files.recordOwnTree()
    t.like(memoryUseOf(slot, process.pid), { worker: 'w', sharesTree: false, incarnationKey: 7 })
    close(isExit)
    t.is(memoryUseOf(slot, process.pid) !== undefined, isExit)
  }
})
