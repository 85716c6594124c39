import { once } from 'node:events'
import { readFileSync, readdirSync, readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { ZxidReader, ZxidWriter } from '../../../lib/shell/directory/published-zxid.js'
import { eventually, pause, temporaryDirectory } from '../../support.js'
import { canPublish } from './publishing.js'

const test = canPublish ? ava : ava.skip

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
