/** What the names in an archive mean, and what an empty instance does with them. */
import test from 'ava'
import { isBeyond, lacks } from '../../../lib/app/archive/ancestry.js'
import {
  fingerprintsOf,
  hasOtherSecret,
  writeFingerprint,
} from '../../../lib/app/archive/fingerprint.js'
import { Founder } from '../../../lib/app/archive/founder.js'
import { Listing, readClaim } from '../../../lib/app/archive/listing.js'
import { lateBackups, prunableFiles } from '../../../lib/app/archive/pruning.js'
import { ReportPublication } from '../../../lib/app/archive/report-publication.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { file, MemoryArchive, OWN, START } from './memory-archive.js'

const ENDED = [file(1, 5), file(1, 5, 'ended-1-of-1')]
const ended = (claim = {}) => new MemoryArchive().claim(1, claim).add(...ENDED)

/** Returns a function that lets time pass, and gives the founder's answer as text. */
function founderOf(archive: MemoryArchive, { earlierEpoch = 0, code = '' } = {}) {
  const download = async (name: string) => {
    if (code !== '') throw Object.assign(new Error('bad'), { code })
    return { file: name, clusterId: 'new', manualEpoch: () => 5000, earlierEpoch }
  }
  const founder = new Founder(archive, download)
  return async (afterMs = 0, isFirst = true): Promise<string> => {
    archive.now += afterMs
    return Object.values(await founder.answer(isFirst))
      .map(String)
      .join(' ')
  }
}

test('only exact names count, and the newest backup of each other history is kept', (t) => {
  const name = '00000012-0000000000000034-0000000000056.ended-78-of-90'
  const kept = [
    file(0, 2, 'other-ab.backup'),
    file(0, 3, 'other-ac.backup'),
    file(1, 1, 'kept.backup'),
    file(1, 2, 'kept.backup'),
  ]
  const misses = [name, kept[2]!].flatMap((each) => [`0${each}`, `${each}~`, each.slice(1)])
  const listing = new Listing([
    name,
    ...kept.toReversed(),
    file(0, 1, 'other-ab.backup'),
    ...misses,
  ])
  t.deepEqual(listing.files, [
    { name, kind: 'ended', generation: 12, zxid: 34, time: 56, voter: 78, voters: 90 },
  ])
  t.deepEqual(listing.kept, kept)
})

test('a copy has outlived the owner only with a greater zxid and a later time', (t) => {
  for (const [zxid, time] of [
    [6, 6],
    [5, 6],
    [6, 5],
  ] as const) {
    const [first, last] = ['ab', 'cd'].map((label) => file(0, zxid, `other-${label}.backup`, time))
    const { laterBackup } = new Listing([
      file(1, 9),
      file(2, 1, 'backup', 1),
      file(2, 5, 'alive', 5),
      file(2, 9, 'kept.backup'),
      last!,
      first!,
    ])
    t.is(laterBackup, zxid === time ? last : undefined)
  }
})

test('an orderly end counts the voters of the last generation and epoch', (t) => {
  const at = makeZxid(1, 5)
  const isOrderly = (...names: string[]) =>
    new Listing([file(2, at), file(2, at, 'alive'), ...names]).hasEndedInOrder
  t.true(isOrderly(file(2, at, 'ended-1-of-1')))
  t.true(isOrderly(file(2, at - 1, 'ended-1-of-5'), file(2, at - 1, 'ended-2-of-3')))
  t.false(isOrderly(file(2, at, 'ended-1-of-2')))
  t.false(isOrderly(file(1, at, 'ended-1-of-1')))
})

test('a log proves another history only within the epochs that it knows', (t) => {
  const ancestry = { epoch: 5, epochEnds: [makeZxid(2, 5), makeZxid(4, 5)] }
  const zxids = [
    [1, 9],
    [2, 5],
    [4, 5],
    [5, 1],
    [2, 6],
    [3, 1],
    [4, 6],
  ] as const
  t.deepEqual(
    zxids.filter(([epoch, counter]) => lacks(ancestry, makeZxid(epoch, counter))),
    zxids.slice(4),
  )
  const beyond = [file(1, 6, 'alive'), file(1, 6, 'ended-1-of-3')]
  const { files } = new Listing([
    ...beyond,
    file(1, 5, 'alive'),
    file(1, 6),
    file(1, 6, 'ended-2-of-3'),
  ])
  t.deepEqual(
    files.filter((each) => isBeyond({ leader: 1, base: 5 }, each)).map(({ name }) => name),
    beyond,
  )
})

test('a claim needs a service, a cluster id and an epoch, and may have a BOM', async (t) => {
  const claim = { service: 's', clusterId: 'c', epoch: 1 }
  const read = (text: string) => readClaim({ read: async () => text } as never, 1)
  const textWith = (more: object) => JSON.stringify({ ...claim, ...more })
  t.deepEqual(await read(`\ufeff${textWith({ format: '2', after: 1, restoredAt: '' })}`), {
    ...claim,
    isOlder: true,
  })
  for (const text of ['', ...[{ service: 1 }, { clusterId: 1 }, { epoch: 1.5 }].map(textWith)])
    await t.throwsAsync(read(text), { code: 'DAMAGED', message: /^00000001.claim is damaged/ })
  await t.throwsAsync(read(textWith({ format: 3 })), { message: /has format 3, .* up to 2/ })
})

test('pruning keeps the newest backups of 5 states, 6 hours, 7 days and 3 generations', (t) => {
  const pruned = (names: string[], own: number) =>
    prunableFiles(new Listing(names), own).map(({ name }) => name)
  for (const [stepMs, count] of [
    [1, 5],
    [3_600_000, 6],
    [86_400_000, 7],
  ] as const) {
    const names = Array.from({ length: 9 }, (_, index) => file(1, index, 'backup', index * stepMs))
    t.deepEqual(pruned([...names, file(1, 1, 'alive')], 1), names.slice(0, -count))
  }
  const gone = [file(1, 1), '00000001.claim', file(2, 1), file(2, 2, 'alive')]
  const staying = [
    file(2, 2),
    '00000002.claim',
    file(3, 1),
    ...[1, 2, 3, 4, 5].map((zxid) => file(4, zxid)),
    '00000005.claim',
  ]
  t.deepEqual(pruned([...staying, ...gone], 4), gone)
})

test('a backup is late if a former owner has saved it after the one in the claim', (t) => {
  const late = [file(2, 6), file(3, 1)]
  const listing = new Listing([file(1, 9), file(2, 5), file(2, 7, 'alive'), ...late, file(4, 9)])
  t.deepEqual(
    lateBackups(listing, 4, { service: '', clusterId: '', epoch: 0, after: file(2, 5) }).map(
      ({ name }) => name,
    ),
    late,
  )
})

test('fingerprints are those of earlier releases, and any known secret matches', async (t) => {
  const secret = Buffer.from('the secret of the stored files\n')
  t.deepEqual(
    [
      fingerprintsOf(secret),
      fingerprintsOf(Buffer.of(1), [secret]).slice(1),
      fingerprintsOf(undefined),
    ].flat(),
    ['fingerprint-2501', 'fingerprint-2501', 'fingerprint-none'],
  )
  const archive = new MemoryArchive()
  const named = (...ends: string[]) => ends.map((end) => `fingerprint-${end}`)
  t.deepEqual(
    [named('none', 'x'), named('12cd', 'bbbb'), named('12cd')].map((names) =>
      hasOtherSecret(archive, names),
    ),
    [false, false, true],
  )
  archive.add('a-fingerprint-none', ...named('none', '12cd', '12cde'))
  await writeFingerprint(archive, archive.namesWith(''))
  archive.files.create = () => t.fail()
  await writeFingerprint(archive, archive.namesWith(''))
  t.deepEqual(Object.fromEntries(archive.stored), {
    'a-fingerprint-none': '',
    'fingerprint-12cde': '',
    'fingerprint-aaaa': '',
  })
})

test('the first founder restores after 30 s without a change or an outage', async (t) => {
  const archive = new MemoryArchive().claim(1).add(file(1, 4), file(1, 5))
  const ask = founderOf(archive)
  await ask()
  archive.isDown = true
  await ask(30_000)
  archive.isDown = false
  const waits = /^wait its archive to stay unchanged for 30 s/
  t.regex(await ask(), waits)
  archive.stored.delete(file(1, 4))
  archive.add(file(1, 5, 'alive'))
  for (const ms of [30_000, 29_999]) t.regex(await ask(ms), waits)
  t.regex(await ask(1, false), /^wait the founder with the lowest id/)
  t.is(await ask(), 'wait the restore from its archive')
  t.regex(
    await ask(),
    new RegExp(`^restore ${file(1, 5)} new 200 the former .* is 90 s old .* are lost$`),
  )
  t.is(
    archive.stored.get('00000002.claim'),
    `{"format":2,"service":"shop","clusterId":"new","epoch":200,"after":"${file(1, 5)}","restoredAt":${START + 90_000}}\n`,
  )
})

test('a restore begins above every known epoch, and warns of what may be missing', async (t) => {
  const kept = [1, 2, 3, 4].map((zxid) => file(1, zxid, 'kept.backup'))
  const [time, lost] = [Date.UTC(2027, 0), ended()]
  const aged = new MemoryArchive()
    .claim(1)
    .add(...['backup', 'ended-1-of-1'].map((end) => file(1, makeZxid(500_000, 1), end, time)))
  aged.now = time + 3_600_000
  lost.files.create = async () => false
  for (const [archive, earlierEpoch, expected] of [
    [ended({ epoch: 7 }), 7, ' 17 undefined$'],
    [ended({ epoch: 7 }), 8, ' 208 a directory nearby was restored later'],
    [aged, 0, ' 500016 undefined$'],
    [lost, 0, '^wait the restore'],
    [
      new MemoryArchive().add('first.backup', 'fingerprint-cccc'),
      1,
      '^restore first.backup new 5000 this ensemble begins with the data of first.backup in its archive$',
    ],
    [
      ended().add('fingerprint-cccc', file(1, 5, 'kept.backup'), ...kept),
      0,
      `another secret.*${file(1, 5, 'kept.backup')} has that data.* it\\. Also, .* lacks, in ${kept.slice(1).join(', ')}$`,
    ],
  ] as const) {
    const ask = founderOf(archive, { earlierEpoch })
    await ask()
    t.regex(await ask(), new RegExp(expected))
  }
})

test('a refusal names the file that speaks against the start, and the way out', async (t) => {
  const claimed = (claim = {}) => new MemoryArchive().claim(1, claim)
  for (const [archive, expected] of [
    [new MemoryArchive().add(file(3, 1)), /^fail DAMAGED .* claim of generation 3 is missing/],
    [claimed({ service: 'blog' }), /^fail FOREIGN_CLUSTER .* service "blog", .* is "shop"$/],
    [
      ended().add(file(0, 6, 'other-a.backup', START + 1)),
      /^fail FOREIGN_CLUSTER .*other-a.backup was saved after .* To continue .* only a test.* an empty archive$/,
    ],
    [claimed().add('a.BACKUP', 'b.backups'), /^fail FOREIGN_CLUSTER .* it has "a.BACKUP"/],
    [claimed({ after: 'a' }), /^fail DAMAGED .* but 00000001.claim shows/],
    [claimed({ restoredAt: 1 }), /^fail DAMAGED .* but 00000001.claim shows/],
    [claimed().add(ENDED[1]!), /^fail DAMAGED .*ended-1-of-1 shows/],
  ] as const) {
    const ask = founderOf(archive)
    await ask()
    t.regex(await ask(30_000), expected)
  }
})

test('an empty start needs a writable archive, and warns once of a former ensemble', async (t) => {
  const archive = new MemoryArchive()
  const ask = founderOf(archive)
  t.deepEqual([await ask(), archive.stored.size], ['empty', 0])
  archive.claim(1).add(file(1, 5, 'alive')).files.delete = () => Promise.reject(new Error('denied'))
  await ask()
  t.deepEqual(
    [
      await ask(30_000),
      await ask(0.5),
      archive.namesWith('probe-').length,
      archive.warnings.length,
    ],
    ['empty', 'empty', 2, 1],
  )
  t.regex(archive.warnings[0]!, /alive but no backup. The service starts empty$/)
  archive.files.create = () => Promise.reject(new Error('read-only'))
  t.is(await ask(), 'wait its archive (read-only)')
})

test('a start fails after ten seconds of errors, or at once at a permanent one', async (t) => {
  const archive = new MemoryArchive()
  const ask = founderOf(archive)
  for (const [isDown, ms, kind] of [
    [true, 0, /^wait/],
    [false, 0, /^empty/],
    [true, 10_000, /^wait/],
    [true, 9999, /^wait/],
    [true, 1, /^fail STORAGE this process founds no .*: down$/],
  ] as const) {
    archive.isDown = isDown
    t.regex(await ask(ms), kind)
  }
  for (const code of ['NEWER_FORMAT', 'OLDER_FORMAT'])
    t.regex(await founderOf(ended(), { code })(), new RegExp(`^fail ${code}`))
  const failing = founderOf(ended(), { code: 'EIO' })
  await failing()
  await failing(0, false)
  t.regex(await failing(10_000), /^fail STORAGE/)
})

test('a report from a listing lasts ten seconds, and notices a silent or foreign owner', async (t) => {
  const archive = new MemoryArchive().add(file(1, 5, 'alive'))
  const publication = new ReportPublication({ path: '' }, archive)
  const reportAt = (ms: number, clusterId = OWN) => {
    archive.now = START + ms
    return publication.fetchReport(clusterId)
  }
  t.deepEqual(await reportAt(0), { kept: [] })
  archive.claim(1).add(file(1, 5))
  for (const ms of [60_000, 69_999])
    t.deepEqual(await reportAt(ms), {
      lastBackup: file(1, 5),
      savedAt: START,
      failure: undefined,
      kept: [],
    })
  t.like(await reportAt(70_000), { failure: 'the leader has written nothing there for 70 s' })
  t.like(await reportAt(80_000, 'other'), { failure: `it has the data of the ensemble ${OWN}` })
  archive.isDown = true
  t.deepEqual(await reportAt(90_000), { failure: 'down', kept: [] })
})
