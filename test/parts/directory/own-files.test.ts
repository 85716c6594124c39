/** The small files beside the databases: how they are read, refused and put back. */
import { mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { DirectoryLink } from '../../../lib/shell/directory/directory-link.js'
import { instanceIdsOf } from '../../../lib/shell/directory/instance-file.js'
import { SettingsFiles } from '../../../lib/shell/directory/settings-files.js'
import * as holders from '../../../lib/shell/directory/slot-holder.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const BLOCK = 2 ** 24

test('the holder of a slot and its use of memory are known until it is erased', (t) => {
  const slot = { lockPath: join(temporaryDirectory(t), '1.lock') }
  const { pid } = process
  t.deepEqual(holders.memoryUseOf(slot, pid), {}, 'the slot is in another directory')
  writeFileSync(slot.lockPath, '')
  holders.recordHolder(slot, 5, { worker: 'w' })
  t.like(holders.memoryUseOf(slot, pid), { worker: 'w' })
  t.is(holders.memoryUseOf(slot, pid + 1), undefined)
  t.true(holders.isRecordedHolder(slot))
  holders.eraseHolder(slot)
  t.is(holders.memoryUseOf(slot, pid), undefined)
  t.false(holders.isRecordedHolder(slot))
})

test('a holder of another machine is named, and one with a damaged file is unknown', (t) => {
  const dir = temporaryDirectory(t)
  const unknown = 'a process with an unknown pid'
  for (const [file, name] of [
    [{ pid: 7, host: '!' }, 'process 7 of another pid namespace (host name !)'],
    [{ pid: 0, host: '!' }, unknown],
    [{ pid: 2 ** 31, host: '!' }, unknown],
    [{ pid: 7, host: 'a\n' }, unknown],
    [{ pid: 7, host: '!', identity: { pid: 8 } }, unknown],
  ] as const) {
    writeFileSync(join(dir, '1.pid'), JSON.stringify(file))
    const holder = holders.holderOf({ lockPath: join(dir, '1.lock') })
    t.deepEqual(holder, { pid: undefined, name, isStopped: false })
  }
})

test('an instance takes its ids from its databases, and refuses a file with wrong ones', (t) => {
  const dir = temporaryDirectory(t)
  const path = join(dir, 'vivarium-instance.json')
  writeFileSync(join(dir, `${BLOCK + 300}.db`), '')
  t.deepEqual(instanceIdsOf(dir), { id: BLOCK + 256, block: BLOCK + 256 })
  rmSync(path)
  writeFileSync(join(dir, '1.db'), '')
  t.deepEqual(instanceIdsOf(dir), { id: 1, block: BLOCK + 256 })
  const good = { version: 1, id: 1, block: BLOCK }
  writeFileSync(path, `\ufeff${JSON.stringify(good)}`)
  t.deepEqual(instanceIdsOf(dir), { id: 1, block: BLOCK })
  const blocks = [BLOCK - 256, BLOCK + 1, 2 ** 32, `${BLOCK}`].map((block) => ({ block }))
  for (const change of [{ version: 0 }, { id: 2 }, ...blocks]) {
    const text = JSON.stringify({ ...good, ...change })
    writeFileSync(path, text)
    const message = `${path} is damaged: expected the ids of the instance as JSON, found: ${text}`
    t.throws(() => instanceIdsOf(dir), { code: 'DAMAGED', message })
  }
  writeFileSync(path, '{"version":3}')
  t.throws(() => instanceIdsOf(dir), {
    code: 'NEWER_FORMAT',
    message: `${path} has format 3, but this version of Vivarium reads only formats up to 2: upgrade Vivarium`,
  })
})

test('deleted settings are put back, and of changed ones only the ids of the instance', (t) => {
  const dir = temporaryDirectory(t)
  const names = ['ensemble.json', 'restored.json', 'vivarium-instance.json', '.gitignore']
  const files = new SettingsFiles(names)
  for (const name of names) writeFileSync(join(dir, name), 'old')
  files.remember(dir)
  for (const name of names.slice(1, 3)) writeFileSync(join(dir, name), 'new')
  for (const name of ['ensemble.json', '.gitignore']) rmSync(join(dir, name))
  t.deepEqual(files.missing(dir), ['ensemble.json'], "a user's .gitignore may be deleted")
  files.putBack(dir)
  const texts = names.slice(0, 3).map((name) => readFileSync(join(dir, name), 'utf8'))
  t.deepEqual(texts, ['old', 'new', 'old'])
})

onUnix('a deleted link to the directory is put back, unless the directory has replaced it', (t) => {
  const base = temporaryDirectory(t)
  const path = join(base, 'link')
  let own = join(base, 'data')
  mkdirSync(own)
  symlinkSync(own, path)
  const link = new DirectoryLink(path, () => own)
  link.remember()
  rmSync(path)
  link.remember()
  t.true(link.isMissing)
  link.putBack()
  t.false(link.isMissing)
  rmSync(path)
  mkdirSync(path)
  link.remember()
  t.false(link.isTaken)
  writeFileSync(join(path, '1.db'), '')
  t.true(link.isTaken)
  rmSync(path, { recursive: true })
  renameSync(own, path)
  own = path
  link.remember()
  rmSync(path, { recursive: true })
  t.false(link.isMissing)
})
