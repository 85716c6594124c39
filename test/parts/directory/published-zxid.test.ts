import { once } from 'node:events'
import fs, {
  readFileSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import type { ExecutionContext } from 'ava'
import { FakeProcess, errorWith, replace } from '../../fake-process.js'
import { ZxidReader, ZxidWriter } from '../../../lib/shell/directory/published-zxid.js'
import { performance } from '../../../lib/shell/time/real-time.js'
import { eventually, pause, temporaryDirectory } from '../../support.js'
import { where } from '../../systems.js'
import { canPublish } from './publishing.js'

const test = where(canPublish)

/** Starts the voter of the directory, which replaces the socket of its predecessor. */
async function voterOf(t: ExecutionContext, dir: string, key: number): Promise<ZxidWriter> {
  rmSync(`${dir}/1.sock`, { force: true })
  const server = createServer().listen(`${dir}/1.sock`)
  await once(server, 'listening')
  const slot = { id: 1, lockPath: `${dir}/1.lock`, listen: `unix:${dir}/1.sock` }
  const writer = new ZxidWriter(slot, key)
  t.teardown(() => [server.close(), writer.close()])
  return writer
}

async function start(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const [writer, reader] = [await voterOf(t, dir, 7), new ZxidReader(dir)]
  t.teardown(() => reader.close())
  writer.write(5)
  t.is(reader.readPublished(1), undefined, 'the first read must not wait for the file')
  await eventually('the file is open', () => reader.readPublished(1) !== undefined)
  return { dir, writer, reader }
}

/** A new reader gets no zxid either. */
async function checkUnread(t: ExecutionContext, dir: string): Promise<void> {
  const reader = new ZxidReader(dir)
  t.teardown(() => reader.close())
  for (let tries = 0; tries < 20; tries++) {
    t.is(reader.readPublished(1), undefined)
    await pause(5)
  }
}

test('a reader sees each zxid at once, and its withdrawal', async (t) => {
  const { writer, reader } = await start(t)
  writer.write(2 ** 52 + 1)
  t.deepEqual(reader.readPublished(1), { zxid: 2 ** 52 + 1, incarnationKey: 7 })
  writer.write(undefined)
  t.is(reader.readPublished(1), undefined)
})

test('a zxid counts only until another voter has taken the slot', async (t) => {
  const { dir, reader } = await start(t)
  const next = await voterOf(t, dir, 8)
  t.is(reader.readPublished(1), undefined)
  await checkUnread(t, dir)
  rmSync(`${dir}/1.zxid`)
  next.write(6)
  await eventually('the new file is open', () => reader.readPublished(1)?.zxid === 6)
})

test('a copy of the file is no zxid, because nobody updates it', async (t) => {
  const { dir } = await start(t)
  const bytes = readFileSync(`${dir}/1.zxid`)
  rmSync(`${dir}/1.zxid`)
  writeFileSync(`${dir}/1.zxid`, bytes)
  await checkUnread(t, dir)
})

test('a torn or short file is no zxid', async (t) => {
  const { dir, reader } = await start(t)
  const bytes = readFileSync(`${dir}/1.zxid`)
  for (const wrong of [bytes.with(6, 0), bytes.subarray(0, 8), '']) {
    writeFileSync(`${dir}/1.zxid`, wrong)
    t.is(reader.readPublished(1), undefined)
  }
})

test('a reader leaves no access time, and no open file', async (t) => {
  const { dir, writer, reader } = await start(t)
  const before = statSync(`${dir}/1.zxid`).atimeMs
  await pause(20)
  writer.write(6)
  t.is(reader.readPublished(1)?.zxid, 6)
  t.is(statSync(`${dir}/1.zxid`).atimeMs, before)
  const opening = new ZxidReader(dir)
  opening.readPublished(1)
  writer.close()
  for (const each of [reader, opening]) each.close()
  await pause(200)
  const targetOf = (name: string): string => {
    try {
      return readlinkSync(`/proc/self/fd/${name}`)
    } catch {
      return 'closed meanwhile'
    }
  }
  t.false(readdirSync('/proc/self/fd').map(targetOf).includes(`${dir}/1.zxid`))
})

function failing(): never {
  throw errorWith('EIO')
}

for (const [what, write] of [
  ['fails', failing],
  ['is short', () => 8],
] as const) {
  test.serial(`if a write ${what}, the zxid is withdrawn until the file is reopened`, async (t) => {
    const { dir, writer, reader } = await start(t)
    const { writeSync } = fs
    replace(t, fs, 'writeSync', write)
    writer.write(6)
    replace(t, fs, 'writeSync', writeSync)
    writer.write(7)
    t.is(statSync(`${dir}/1.zxid`).size, 0)
    writer.reopen()
    t.deepEqual(reader.readPublished(1), { zxid: 7, incarnationKey: 7 })
  })
}

test.serial('a writer throws if an outdated zxid stays in the file', async (t) => {
  const { writer } = await start(t)
  for (const name of ['writeSync', 'ftruncateSync']) replace(t, fs, name, failing)
  t.throws(() => writer.write(6), { code: 'EIO' })
})

test.serial('a writer makes no file on a file system where nobody reads it', async (t) => {
  const dir = temporaryDirectory(t)
  const NFS = 0x69_69
  replace(t, fs, 'statfsSync', () => ({ type: NFS }))
  ;(await voterOf(t, dir, 7)).write(5)
  t.deepEqual(readdirSync(dir), ['1.sock'])
})

test('a writer makes no file without a zxid or a socket, and follows no link', async (t) => {
  const dir = temporaryDirectory(t)
  const writer = await voterOf(t, dir, 7)
  writer.write(undefined)
  new ZxidWriter({ id: 2, lockPath: `${dir}/2.lock`, listen: `unix:${dir}/2.sock` }, 7).write(5)
  t.deepEqual(readdirSync(dir), ['1.sock'])
  writeFileSync(`${dir}/other`, 'kept')
  fs.symlinkSync('other', `${dir}/1.zxid`)
  writer.write(5)
  t.is(readFileSync(`${dir}/other`, 'utf8'), 'kept')
})

test.serial('a reader opens the file again if it is deleted, or unread for 10 s', async (t) => {
  const time = new FakeProcess(t)
  const { dir, writer, reader } = await start(t)
  const { statfs } = fs.promises
  let opens = 0
  replace(t, fs.promises, 'statfs', (path: string) => ++opens && statfs(path))
  const after = async (ms: number, voter = 1) => {
    await time.advance(ms)
    return [reader.readPublished(voter)?.zxid, opens]
  }
  t.deepEqual(await after(999, 2), [undefined, 0], 'one attempt in a second')
  for (const ms of [1, 9999, 9999]) t.deepEqual(await after(ms), [5, 0])
  t.deepEqual(await after(10_000), [undefined, 1])
  await eventually('the file is open', () => reader.readPublished(1) !== undefined)
  rmSync(`${dir}/1.zxid`)
  writer.reopen()
  writer.write(6)
  t.deepEqual(await after(1000), [undefined, 2])
  await eventually('the new file is open', () => reader.readPublished(1)?.zxid === 6)
  reader.close()
  t.deepEqual(await after(5000), [undefined, 2])
})

test.serial('a writer publishes again after it could not open its file', async (t) => {
  const dir = temporaryDirectory(t)
  const [writer, reader] = [await voterOf(t, dir, 7), new ZxidReader(dir)]
  t.teardown(() => reader.close())
  const { openSync } = fs
  let isFull = true
  replace(t, fs, 'openSync', (...args: Parameters<typeof openSync>) => {
    if (isFull) throw errorWith('EMFILE')
    return openSync(...args)
  })
  writer.write(5)
  isFull = false
  const later = performance.now() + 1000
  replace(t, performance, 'now', () => later)
  writer.write(6)
  await eventually('the file is open', () => reader.readPublished(1) !== undefined)
  t.is(reader.readPublished(1)?.zxid, 6)
})

test.serial('a writer closes its file once and without throwing, even if that fails', async (t) => {
  const { writer } = await start(t)
  const { closeSync } = fs
  let closes = 0
  replace(t, fs, 'closeSync', (file: number) => {
    closes += 1
    closeSync(file)
    throw errorWith('EIO')
  })
  writer.close()
  writer.close()
  t.is(closes, 1)
})
