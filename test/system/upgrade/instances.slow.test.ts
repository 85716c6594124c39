/** Instances of the last release and of today's code find each other, or share an archive. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { JoinOptions } from '../../../lib/index.js'
import { freePorts, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'
import { NEW, OLD, REFUSED, filesIn, run, serve, start } from './replicas.js'
import { stop, test, warned, write } from './replicas.js'

/** Returns the options of an instance with an empty directory. Each could found an ensemble. */
function instance(scope: Scope, port: number, listed: number[], archive?: string): JoinOptions {
  return {
    dir: temporaryDirectory(scope),
    listen: `tcp://127.0.0.1:${port}`,
    discover: listed.map((each) => `127.0.0.1:${each}`),
    name: 'shop',
    secret: 's'.repeat(32),
    founders: 1,
    archive,
  }
}

function claimsIn(archive: string): string[] {
  return readdirSync(archive).filter((name) => name.endsWith('.claim'))
}

test('a rolling deployment stalls, and after a stop the archive carries the data over', async (t) => {
  const [port, archive] = [await freePorts(2), temporaryDirectory(t)]
  const old = await serve(t, OLD, instance(t, port, [port], archive))
  const next = instance(t, port + 1, [port, port + 1], archive)
  t.regex(await run(t, NEW, { join: next }), REFUSED)
  t.deepEqual(filesIn(next.dir), {})
  t.is(await write(old), 1)
  await stop(old)
  t.deepEqual(claimsIn(archive), ['00000001.claim'])

  const upgraded = await serve(t, NEW, instance(t, port + 1, [port + 1], archive))
  t.is(await write(upgraded), 2)
  await stop(upgraded)
  const before = filesIn(archive)
  t.regex(await run(t, OLD, { join: instance(t, port, [port], archive) }), /^NEWER_FORMAT/)
  t.deepEqual(filesIn(archive), before)
})

test('empty instances of two releases found no ensemble while they list each other', async (t) => {
  const port = await freePorts(2)
  const waiting = start(t, NEW, { join: instance(t, port, [port, port + 1]) })
  await warned(waiting, /waits for an answer/)
  const old = start(t, OLD, { join: instance(t, port + 1, [port, port + 1]) })
  await warned(old, /waits for an answer .* hung up/)
  await warned(waiting, /older release .* make a backup/)
  t.deepEqual([waiting.lines, old.lines], [[], []])
})

test('an old instance that turns up neither founds an ensemble nor keeps new ones out', async (t) => {
  const port = await freePorts(3)
  const all = [port, port + 1, port + 2]
  const running = await serve(t, NEW, instance(t, port, [port]))
  const old = start(t, OLD, { join: instance(t, port + 1, [port, port + 1]) })
  await warned(old, /waits for an answer .* hung up/)
  t.is(await write(running), 1)
  t.is(await write(await serve(t, NEW, instance(t, port + 2, all))), 2)
  t.deepEqual(old.lines, [])
})

test('once an upgraded directory has saved, the last release leaves the archive alone', async (t) => {
  const [dir, archive] = [temporaryDirectory(t), temporaryDirectory(t)]
  const [file, restored] = [join(temporaryDirectory(t), 'backup'), temporaryDirectory(t)]
  await stop(await serve(t, OLD, { dir, archive }))
  t.is(await run(t, OLD, { call: ['app/tools/backup.js', 'backup', dir, file] }), 'done')
  await stop(await serve(t, NEW, { dir, archive }))
  t.deepEqual(claimsIn(archive), ['00000001.claim', '00000002.claim'])
  const before = filesIn(archive)
  const empty = { dir: temporaryDirectory(t), archive, autoRestore: true }
  t.regex(await run(t, OLD, { join: empty }), /^NEWER_FORMAT/)
  t.is(await run(t, OLD, { call: ['app/tools/backup.js', 'restore', file, restored] }), 'done')
  const back = await serve(t, OLD, { dir: restored, archive })
  await warned(back, /cannot save to its archive: .* has format 2/)
  await stop(back)
  t.deepEqual(filesIn(archive), before)
})
