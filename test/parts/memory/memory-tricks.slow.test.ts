// The library relies on behaviour of V8 and Node.js that they do not document. These tests fail
// when it changes.
import test from 'ava'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { temporaryDirectory } from '../../support.js'

const MIB = 1024 * 1024

/**
 * Runs a program that has the exports of a file of `lib/shell` as `lib`. Resolves with the number
 * that it prints.
 */
async function printedBy(
  file: string,
  program: string,
  { flags = [] as string[], env = {}, shell = '' } = {},
) {
  const url = new URL(`../../../lib/shell/${file}.js`, import.meta.url)
  const code = `import * as lib from '${url.href}'\nconst url = '${url.href}'\n${program}`
  const node = [process.execPath, ...flags, '--input-type=module', '-e', code]
  const { stdout } = await promisify(execFile)('sh', ['-c', `${shell}\nexec "$@"`, 'sh', ...node], {
    env: { ...process.env, ...env },
  })
  return Number.parseFloat(stdout)
}

const HEAP = '--max-old-space-size=256'

for (const [situation, how] of Object.entries({
  'by default': { flags: [HEAP] },
  'with larger semi-spaces': { flags: [HEAP, '--max-semi-space-size=100'] },
  'with semi-spaces from NODE_OPTIONS': {
    env: { NODE_OPTIONS: `--max_semi_space_size=128 ${HEAP}` },
  },
  // Newer versions of Node.js take this limit for that of a container.
  'in a memory of 2 GB': { flags: [HEAP], shell: 'ulimit -d 2000000' },
})) {
  test(`the heap capacity for the state is four fifths of the old generation, ${situation}`, async (t) => {
    const capacityMib =
      (await printedBy('memory/heap-capacity', 'console.log(lib.heapCapacityBytes())', how)) / MIB
    t.is(Math.round(capacityMib), Math.round(0.8 * 256 - 8))
  })
}

test('a heap flag that a program sets for its children does not change its own heap capacity', async (t) => {
  const program = `
    const before = lib.heapCapacityBytes()
    const changes = [16, 100_000].map((mib) => {
      process.env.NODE_OPTIONS = '--max-old-space-size=' + mib
      return Math.abs(lib.heapCapacityBytes() - before)
    })
    console.log(Math.max(...changes))`
  t.is(await printedBy('memory/heap-capacity', program), 0)
})

test('with --max-heap-size, the heap capacity is most of that size', async (t) => {
  const flags = ['--max-heap-size=200']
  const capacityMib =
    (await printedBy('memory/heap-capacity', 'console.log(lib.heapCapacityBytes())', { flags })) /
    MIB
  t.true(capacityMib > 100 && capacityMib < 160, `${capacityMib} MiB`)
})

test('the size of the young generation does not change the limit of a replica', async (t) => {
  const limitWith = (flags: string[]): Promise<number> => {
    const program = `
      const { join } = await import(new URL('../../index.js', url))
      const zk = await join({ dir: ${JSON.stringify(temporaryDirectory(t))} })
      console.log(zk.replica.metrics().treeBytesLimit)
      await zk.close()`
    return printedBy('memory/heap-capacity', program, { flags: [HEAP, ...flags] })
  }
  const small = await limitWith(['--max-semi-space-size=1'])
  t.true(small > 0)
  t.is(small, await limitWith(['--max-semi-space-size=16']))
})

test('a replica’s thread has a small young generation, and the old one of the application', async (t) => {
  const program = `
    const { join } = await import(new URL('../../index.js', url))
    const zk = await join({ dir: ${JSON.stringify(temporaryDirectory(t))} })
    const report = process.report.getReport().workers[0]
    console.log(report.javascriptHeap.memoryLimit)
    await zk.close()`
  t.is((await printedBy('memory/heap-capacity', program, { flags: [HEAP] })) / MIB, 256 + 24)
})

test('a freed buffer gives its memory back without a garbage collection', async (t) => {
  const program = `
    const buffer = new Uint8Array(${64 * MIB}).fill(1).buffer
    const before = process.memoryUsage.rss()
    lib.free(buffer)
    console.log(before - process.memoryUsage.rss())`
  t.true((await printedBy('memory/free', program)) > 32 * MIB)
})

test('the hint makes V8 collect the whole heap', async (t) => {
  // Only a full collection ends an object of a registry. Node 24 ignores the hint until its first
  // one.
  const program = `
    let collections = 0
    const registry = new FinalizationRegistry(() => collections++)
    gc()
    await new Promise((resolve) => setTimeout(resolve, 100))
    registry.register({}, undefined)
    for (let n = 0; n < 100 && collections === 0; n++) {
      lib.askForCollection()
      await new Promise((resolve) => setTimeout(resolve, 50))
    }
    console.log(collections)
    registry.unregister(registry)`
  t.is(await printedBy('memory/collection-hint', program, { flags: ['--expose-gc'] }), 1)
})

for (const [name, file, copier] of [
  [
    'copies for sockets',
    'memory/mapped',
    'const to = new lib.MappedCopies(), copy = (bytes) => to.copy(bytes)',
  ],
  [
    'slabs of the log',
    'wire/log-slabs',
    `const to = Object.assign(new lib.LogSlabs(), { treeDataBytes: 0 })
    const copy = (bytes) => to.copy(bytes, 0, bytes.length, (slab) => slab)`,
  ],
] as const) {
  test(`the system gets the memory of mapped ${name} back, which malloc would keep`, async (t) => {
    // After a large buffer was freed, malloc takes smaller ones from its own heap. The small
    // survivors pin that heap.
    const program = `
      const collect = async () => {
        for (let n = 0; n < 3; n++) await new Promise((resolve) => setTimeout(resolve, 50, gc()))
      }
      ${copier}
      new Uint8Array(${16 * MIB}).fill(1)
      await collect()
      const [copies, survivors, bytes] = [[], [], new Uint8Array(16_384).fill(1)]
      for (let n = 0; n < 3000; n++) copies.push(copy(bytes)), survivors.push(new ArrayBuffer(512))
      const before = process.memoryUsage.rss()
      copies.length = 0
      await collect()
      console.log(survivors.length && before - process.memoryUsage.rss())`
    t.true((await printedBy(file, program, { flags: ['--expose-gc'] })) > 24 * MIB)
  })
}

test('the entries of a transient set die young, where those of a Set are promoted', async (t) => {
  const promotedBy = (collection: string): Promise<number> => {
    const program = `
      const { getHeapSpaceStatistics } = await import('node:v8')
      const oldBytes = () =>
        getHeapSpaceStatistics().find((space) => space.space_name === 'old_space').space_used_size
      const set = new ${collection}()
      const churn = (count) => {
        for (let n = 0; n < count; n++) set.add(new Array(100).fill(n)), set.delete([...set].at(-8))
      }
      churn(100)
      gc(), gc()
      const before = oldBytes()
      churn(20_000)
      console.log(oldBytes() - before)`
    const flags = ['--expose-gc', '--max-semi-space-size=1', '--initial-old-space-size=100']
    return printedBy('../core/base/transient', program, { flags })
  }
  t.true((await promotedBy('Set')) > 4 * MIB)
  t.true((await promotedBy('lib.TransientSet')) < MIB)
})

test('a session keeps nothing of its multis once their outcomes are confirmed', async (t) => {
  const program = `
    const { join, op } = await import(new URL('../../index.js', url))
    const zk = await join({ dir: ${JSON.stringify(temporaryDirectory(t))} })
    await zk.create('/a')
    const ops = Array.from({ length: 1000 }, () => op.setData('/a', ''))
    const heapBytesAfter = async (count) => {
      await Promise.all(Array.from({ length: count }, () => zk.multi(ops).then(() => {})))
      for (const data of 'ab') await zk.setData('/a', data)
      gc(), gc()
      return process.memoryUsage().heapUsed
    }
    const before = await heapBytesAfter(1)
    console.log((await heapBytesAfter(100)) - before)
    await zk.close()`
  t.true((await printedBy('memory/free', program, { flags: ['--expose-gc'] })) < 4 * MIB)
})
