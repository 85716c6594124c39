// The names in an archive are a stored format, so these tests spell them out.
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { DirectoryArchive } from '../../../lib/app/archive/directory-archive.js'
import { Founder } from '../../../lib/app/archive/founder.js'
import { Listing, createClaim, nameOf, readClaim } from '../../../lib/app/archive/listing.js'
import { prunableFiles } from '../../../lib/app/archive/pruning.js'
import { Transfers } from '../../../lib/app/archive/transfers.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { temporaryDirectory } from '../../support.js'

const AT = '00000002-0000004294967305-1798459200000'
const ENDED = ['00000002.claim', `${AT}.backup`, `${AT}.ended-7-of-3`, `${AT}.ended-9-of-3`]
const never = new AbortController().signal

test('an end is orderly only if a majority has saved, and nothing has run since', (t) => {
  t.true(new Listing([...ENDED, 'lost+found']).hasEndedInOrder)
  for (const names of [
    ENDED.slice(0, 3),
    [...ENDED, '00000003.claim'],
    [
      '00000002.claim',
      '00000002-0000004294967304-1798459100000.ended-1-of-1',
      `${AT}.alive`,
      `${AT}.backup`,
    ],
    [...ENDED, '00000002-0000004294967306-1798459200000.alive'],
    [
      ...ENDED,
      ...['alive', 'backup'].map((end) => `00000002-0000008589934593-1798459200000.${end}`),
    ],
  ])
    t.false(new Listing(names).hasEndedInOrder, names.join())
})

test.serial('a claim of the first format is read, and a later one is refused', async (t) => {
  const files = new Transfers(new DirectoryArchive(temporaryDirectory(t)), never, { path: '' })
  t.true(
    await files.create('00000001.claim', '{"format":1,"service":"s","clusterId":"c","epoch":5}'),
  )
  t.false(await files.create('00000001.claim', ''))
  t.deepEqual(await readClaim(files, 1), { service: 's', clusterId: 'c', epoch: 5, isOlder: true })
  await files.create('00000002.claim', '{"format":3}')
  await t.throwsAsync(readClaim(files, 2), { code: 'NEWER_FORMAT' })
})

test('founders skip few epochs only soon after the restore of their predecessors', async (t) => {
  const stored = new Map<string, string>()
  const files = {
    list: async () => [...stored.keys()],
    read: async (name: string) => stored.get(name)!,
    create: async (name: string, text: string) => stored.set(name, text).has(name),
    delete: async () => undefined,
    copy: async () => undefined,
  }
  let [now, generation, epoch] = [Date.UTC(2027, 0), 1000, 500_000]
  const clock = { mono: () => now, wall: () => now }
  const around = { files, service: '', fingerprints: ['none'] as const, clock, warn: t.fail }
  const downloaded = { file: '', clusterId: 'c', manualEpoch: () => 0, earlierEpoch: 0 }
  await createClaim(files, generation, { service: '', clusterId: 'c', epoch })
  const skipped = []
  for (const lifeMs of [60_000, 60_000, 3_600_000, 60_000]) {
    now += lifeMs
    for (const ending of ['backup', 'ended-1-of-1'] as const)
      stored.set(nameOf(generation, makeZxid(epoch, 1), now, ending), '')
    const founder = new Founder(around, async () => downloaded)
    await founder.answer(true)
    await founder.answer(true)
    const claim = await readClaim(files, (generation += 1))
    skipped.push(claim.epoch - epoch)
    epoch = claim.epoch
  }
  t.deepEqual(skipped, [10, 1, 10, 1])
})

test('a month of backups and a crash loop leave few files, and those of earlier days', (t) => {
  const names = new Set<string>()
  for (let step = 0; step < 3000; step++) {
    const generation = Math.max(1, step - 2980)
    names.add(`${String(generation).padStart(8, '0')}.claim`)
    names.add(nameOf(generation, step, step * 900_000, 'backup'))
    for (const { name } of prunableFiles(new Listing([...names]), generation)) names.delete(name)
  }
  const { files, newestBackup } = new Listing([...names])
  t.is(newestBackup?.zxid, 2999)
  t.true(names.size < 30 && names.has('00000001.claim'))
  t.true(newestBackup!.time - files[0]!.time > 5 * 86_400_000)
})

test('an upload that comes back changed is deleted', async (t) => {
  const [dir, file] = [temporaryDirectory(t), join(temporaryDirectory(t), 'backup')]
  writeFileSync(file, 'right')
  const archive = Object.assign(new DirectoryArchive(dir), {
    get: async () => Buffer.from('wrong'),
  })
  await t.throwsAsync(new Transfers(archive, never, { path: '' }).upload('a', file), {
    message: /other bytes/,
  })
  t.deepEqual(readdirSync(dir), [])
})

test('a failed upload closes its file, even if the archive keeps the stream', async (t) => {
  const file = join(temporaryDirectory(t), 'backup')
  writeFileSync(file, Buffer.alloc(2_000_000))
  let read = async (): Promise<unknown> => undefined
  const archive = Object.assign(new DirectoryArchive(''), {
    async create(_: string, data: Blob): Promise<boolean> {
      const reader = data.stream().getReader()
      read = () => reader.read()
      await read()
      throw new Error('full')
    },
  })
  await t.throwsAsync(new Transfers(archive, never, { path: '' }).upload('a', file), {
    message: /full/,
  })
  await t.throwsAsync(read, { code: 'EBADF' })
})
