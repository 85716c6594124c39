// What `backup`, `restore`, `recover` and `inspect` print about real files.
import { existsSync, rmSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import type { ExecutionContext } from 'ava'
import { Stage } from './stage.js'
import { replace } from '../../fake-process.js'
import { backup, checkBackup } from '../../../lib/app/tools/backup.js'
import { LiveDirectory } from '../../../lib/app/tools/query-client.js'
import { inspect as inspectFiles } from '../../../lib/app/tools/read-state.js'
import type { Flags } from '../../../lib/cli/command.js'
import { restoreBackup, writeBackup } from '../../../lib/cli/commands/backup.js'
import { inspect } from '../../../lib/cli/commands/inspect.js'
import { recoverMember } from '../../../lib/cli/commands/recover.js'
import type { Output } from '../../../lib/cli/output.js'
import { join } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const test = onUnix.serial
const NONE = { 'after-token': 'none' }
const hex = (zxid = NaN): string => `0x${zxid.toString(16)}`
const squeezed = (texts: string[]): string => texts.join('').replaceAll(/ +/g, ' ')

/** Returns a stopped replica, and its backup of 1.5 MiB as a file and as it was sent. */
async function files(t: ExecutionContext) {
  const root = temporaryDirectory(t)
  const [dir, file] = [`${root}/data`, `${root}/backup`]
  const zk = await join({ dir })
  t.teardown(() => zk.close())
  for (const path of ['/a', '/b']) await zk.create(path, Buffer.alloc(0.75 * 2 ** 20))
  await zk.create('/c', '', { ephemeral: true })
  await backup(zk, file)
  const live = await LiveDirectory.open(dir)
  const sent = await buffer(live.replicas[0]!.backup()).finally(() => live.close())
  await zk.close()
  return { root, dir, file, sent, stage: new Stage(t) }
}

/** Returns the lines that all commands print about a backup. */
async function linesOn(file: string): Promise<Record<'start' | 'contents' | 'end', string>> {
  const { bytes, origin, znodes, zxid, digest } = await checkBackup(file)
  return {
    start: `file ${file}\nbytes ${bytes}\n`,
    contents: `taken ${new Date(origin.time).toISOString()}\nof cluster ${origin.clusterId}\nznodes ${znodes}\nephemerals 1\nsessions 1\n`,
    end: `zxid ${hex(zxid)}\ndigest ${digest.toString(16).padStart(13, '0')}\n`,
  }
}

test('`backup` updates its progress five times a second, and a signal leaves no file', async (t) => {
  const { root, dir, sent, stage } = await files(t)
  let onChunk = (): unknown => undefined
  const replica = {
    id: 4,
    ask: async () => ({ status: { state: { zxid: 1 } }, synced: 1 }),
    async *backup() {
      const chunks = [sent.subarray(0, 1), sent.subarray(1, 2), sent.subarray(2)]
      for (const [index, ms] of [0, 199, 1].entries()) {
        await stage.advance(ms)
        onChunk()
        yield chunks[index]
      }
    },
  }
  replace(t, LiveDirectory, 'open', async () => ({ replicas: [replica], close: () => undefined }))
  process.stderr.isTTY = true
  const copy = (name: string) => (output: Output) =>
    writeBackup({ dir }, [`${root}/${name}`], output)
  const printed = await stage.finished(copy('copy'))
  t.deepEqual(printed.splice(0, 3), [
    '\r0.0 MiB written',
    '\r1.5 MiB written',
    `\r${' '.repeat(15)}\r`,
  ])
  const { start, end } = await linesOn(`${root}/copy`)
  t.is(squeezed(printed), `${start}${end}read from replica 4\nseconds 0.2\n0`)
  onChunk = () => stage.emit('SIGINT', 'SIGINT')
  t.deepEqual(await stage.finished(copy('none')), [
    '1 INTERRUPTED: interrupted: nothing was written',
  ])
  t.deepEqual([existsSync(`${root}/none`), stage.leftovers()], [false, []])
})

test('`restore` describes the backup and the new ensemble, and `recover` warns', async (t) => {
  const { root, file, stage } = await files(t)
  const described = Object.values(await linesOn(file)).join('')
  const run = async (command: typeof restoreBackup, flags: Flags, isJson = false) =>
    squeezed(await stage.finished((output) => command(flags, [file], output), isJson))
  t.is(await run(restoreBackup, { check: true }), `${described}0`)
  const dir = `${root}/three`
  const text = await run(restoreBackup, { ...NONE, dir, voters: '3, 1,2' })
  const [first] = await inspectFiles(dir)
  const tokens = /^tokens above \d{10,}\n/m
  t.is(
    text.replace(tokens, 'T\n'),
    `${described}new cluster ${first?.cluster}\nvoters 1, 2, 3\nT\n0`,
  )
  const json = await run(restoreBackup, { ...NONE, dir: `${root}/two`, size: '2' }, true)
  t.like(JSON.parse(json.slice(0, -1)), { dir: `${root}/two`, voterIds: [1, 2] })
  rmSync(file)
  t.regex(await run(writeBackup, { dir, id: '2' }), /^read from replica 2, which does not run$/m)
  t.regex(
    await run(recoverMember, { ...NONE, dir, id: '1', lost: '2,3', yes: true }),
    /^only voter 1\nnew cluster \S+\nnewest txn 0x\w+\nznodes \d+\ntokens above \d+\nformer files \S+\n\nWrites that only the lost members had are gone, [^]+ add it\.\n0$/,
  )
})

test('`inspect` prints each replica with its snapshots, and --id chooses one', async (t) => {
  const { root, file, stage } = await files(t)
  const dir = `${root}/two`
  await stage.finished((output) => restoreBackup({ ...NONE, dir, size: '2' }, [file], output))
  const run = (flags: Flags) => stage.finished((output) => inspect({ dir, ...flags }, output))
  const [first = '', second = '', end] = await run({})
  t.deepEqual([first.slice(0, 10), second.slice(0, 11), end], ['replica 1:', '\nreplica 2:', '0'])
  t.deepEqual(await run({ id: '2' }), [second.slice(1), '0'])
  const { snapshots, log, cluster, bytes } = (await inspectFiles(dir))[0]!
  const { number, start, end: last, znodes, sessions, bytes: size } = snapshots![0]!
  for (const part of [
    `\n bytes ${bytes} + 0 of write-ahead log\n cluster ${cluster}\n`,
    '\n voters 1, 2\n',
    `\n log trimmed to ${hex(log?.base)}\n\n snapshot state start end znodes sessions bytes
 ${number} current ${hex(start)} ${hex(last)} ${znodes} ${sessions} ${size}\n\n`,
  ])
    t.true(squeezed([first]).includes(part), `${part} in ${first}`)
})
