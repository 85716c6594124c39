/** The limit on the state: its default, and what an application sees of it. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import test from 'ava'
import { onSmallMachine } from '../../../benchmarks/harness/small-machine.js'
import { STATE_BYTES_DEFAULT_MIN } from '../../../lib/core/base/limits.js'
import { MemoryLimit, fittingBytes } from '../../../lib/shell/host/memory-limit.js'
import { WORKER_VARIABLE } from '../../../lib/shell/directory/memory-use.js'
import { ownProcess } from '../../../lib/shell/directory/process-identity.js'
import { join } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { Remote } from '../../system/remote.js'
import { onLinux, where } from '../../systems.js'

const MIB = 1024 * 1024
const DATA = { bytes: 1000, dataBytes: 950 }
const ZNODES = { bytes: 1000, dataBytes: 0 }
const CONTAINER = { totalBytes: 512 * MIB, heapBytes: 200 * MIB, processes: 1, copies: 2 }

test('the default limit fills half of a container with its two copies, and processes share it', (t) => {
  const alone = fittingBytes(CONTAINER, DATA)
  t.true(alone > 120 * MIB && alone < 140 * MIB)
  t.true(fittingBytes(CONTAINER, ZNODES) < alone)
  t.true(fittingBytes({ ...CONTAINER, processes: 3, copies: 6 }, DATA) < alone / 3)
  t.is(fittingBytes({ ...CONTAINER, processes: 20, copies: 40 }, DATA), STATE_BYTES_DEFAULT_MIN)
})

test('a container holds more bytes of small znodes than of long paths', (t) => {
  const gain = fittingBytes({ ...CONTAINER, rowShare: 1 }, ZNODES) / fittingBytes(CONTAINER, ZNODES)
  t.true(gain > 1.15 && gain < 1.25)
})

test('a heap limits the number of znodes, but not their data', (t) => {
  const machine = { ...CONTAINER, totalBytes: 64 * 1024 * MIB }
  t.is(fittingBytes(machine, ZNODES), machine.heapBytes)
  t.true(fittingBytes(machine, DATA) > 19 * machine.heapBytes)
})

onLinux('another member on this machine lowers the default limit while it runs', async (t) => {
  const child = spawn('cat')
  t.teardown(() => child.kill())
  const { pid = 0 } = child
  const startTime = Number(readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ')[21])
  const tree = new Tree()
  const limit = new MemoryLimit({}, {}, () => ({}))
  const limitWith = (links: number): number => {
    limit.report(tree, { connected: Array.from({ length: links }, () => 2) }, [0])
    return limit.of({ bytes: 1e9, dataBytes: 1e9 - 1 })
  }
  const alone = limitWith(0)
  const incarnation = { databaseId: 'other', incarnation: 1, incarnationKey: 1 }
  tree.setMember({ replica: 2, incarnation, process: { ...ownProcess()!, pid, startTime } })
  t.true(limitWith(1) < alone / 2)
  child.stdin.end()
  await once(child, 'exit')
  t.is(limitWith(0), alone)
})

onLinux(
  'the limit survives an overlap, a handover and a command, but not a further process',
  async (t) => {
    t.timeout(180_000)
    const dir = temporaryDirectory(t)
    const env = { [WORKER_VARIABLE]: `${process.pid}:1` }
    const old = await Remote.join(t, { dir }, { env })
    // With that much data, the machine's memory decides the limit, and not the heap.
    await old.call('create', '/data', '')
    await old.call('createMany', '/data', 0, 4, 900_000)
    const limitOf = async (remote: Remote): Promise<number> => {
      const { mzxid } = await remote.call('setData', '/data', '')
      const isReported = async (): Promise<boolean> =>
        (await remote.call('status')).lastCommitted >= mzxid
      await eventually('a new status', isReported)
      return (await remote.call('status')).bytesLimit
    }
    const before = await limitOf(old)
    const percentAt = async (remote: Remote): Promise<number> =>
      Math.round((100 * (await limitOf(remote))) / before)

    const successor = await Remote.join(t, { dir }, { env })
    t.deepEqual([await percentAt(old), await percentAt(successor)], [100, 100])
    // The old process still runs after its replica has closed.
    await old.call('close')
    t.is(await percentAt(successor), 100)
    await Remote.join(t, { dir }, { internals: { isVisitor: true, isCommand: true } })
    t.is(await percentAt(successor), 100)
    // The worker and the room for a reload count four copies. The adopted voter puts its database
    // back, and loads a tree of its own from it.
    rmSync(joinPath(dir, '1.db'))
    await eventually('a third copy counts', async () => (await percentAt(successor)) === 80)
    // Like the children of a worker, these two have only inherited a name.
    for (const percent of [57, 44]) {
      await Remote.join(t, { dir }, { env: { [WORKER_VARIABLE]: '0:1' } })
      t.true((await percentAt(successor)) <= percent)
    }
  },
)

where(spawnSync('unshare', ['--map-root-user', '--mount', 'true']).status === 0)(
  'a worker leaves room for a reload, and opens data that is above its limit',
  async (t) => {
    t.timeout(180_000)
    const [dir, wrapper] = [temporaryDirectory(t), onSmallMachine(192, temporaryDirectory(t))]
    const alone = await Remote.join(t, { dir }, { wrapper })
    await alone.call('create', '/data', '')
    await alone.call('createMany', '/data', 0, 12, 900_000)
    await alone.call('close')
    const env = { [WORKER_VARIABLE]: `${process.pid}:1` }
    const worker = await Remote.join(t, { dir }, { wrapper, env })
    const children = await worker.call('children', '/data')
    t.is(children.length, 12)
    await t.throwsAsync(worker.call('create', '/more', ''), { code: 'QUOTA_EXCEEDED' })
    for (const name of children.slice(6)) await worker.call('delete', `/data/${name}`)
    await t.notThrowsAsync(worker.call('create', '/more', ''))
  },
)

test('a process warns before the limit, and a refusal names the limit, the size and the remedy', async (t) => {
  const dir = mkdtempSync(joinPath(tmpdir(), 'vivarium-limit-'))
  await t.throwsAsync(join({ dir, maxStateBytes: 100 }), { code: 'BAD_ARGUMENTS' })
  const zk = await join({ dir, maxStateBytes: MIB, sessionTimeout: 60_000 })
  t.teardown(async () => {
    await zk.close()
    rmSync(dir, { recursive: true, force: true })
  })
  const warnings: string[] = []
  process.on('warning', ({ message }) => {
    if (message.startsWith('the state of')) warnings.push(message)
  })
  await zk.create('/large', Buffer.alloc(940_000))
  await zk.create('/small')
  t.is(warnings.length, 1)
  t.regex(warnings[0]!, /has 0\.9 MiB.* limit of 1 MiB/)
  t.is(zk.replica.status().bytesLimit, MIB)
  await t.throwsAsync(zk.setData('/small', Buffer.alloc(200_000)), {
    code: 'QUOTA_EXCEEDED',
    message: /^setData \/small: the state has 0\.9 MiB.* limit of 1 MiB\. Delete znodes/,
  })
  await zk.delete('/large')
  await zk.setData('/small', Buffer.alloc(200_000))
})

test.serial('consumers can empty a queue that has filled the state', async (t) => {
  t.timeout(120_000)
  await using zk = await join({ dir: temporaryDirectory(t), maxStateBytes: 65_536 })
  const queue = new Queue(zk, '/jobs')
  const puts = await Promise.allSettled(
    Array.from({ length: 150 }, () => queue.put('x'.repeat(1000))),
  )
  let left = puts.filter(({ status }) => status === 'fulfilled').length
  t.true(left > 0 && left < puts.length)
  const done = new AbortController()
  const work = (): void => {
    left -= 1
    if (left === 0) done.abort(new Error('empty'))
  }
  await t.throwsAsync(queue.consume(work, { attempts: 1, signal: done.signal }), {
    message: 'empty',
  })
})
