/** When a leader saves, what it deletes, and when it may take an archive over. */
import test from 'ava'
import type { Leadership } from '../../../lib/app/archive/ownership.js'
import { Saver } from '../../../lib/app/archive/saver.js'
import type { LocalBackup } from '../../../lib/app/archive/saver.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { file, MemoryArchive, OWN, START } from './memory-archive.js'

const RESTORED = 'b'.repeat(24) + 'a'.repeat(8)
const revivedAt = (zxid: number) => `${'c'.repeat(16)}-${'a'.repeat(16)}-0-${zxid}`
const LEADING: Leadership = {
  clusterId: OWN,
  epoch: 1,
  epochEnds: [],
  beginning: { leader: 1, base: 5 },
  hasAllVoters: true,
}

class Leader extends MemoryArchive {
  /** The seconds at which uploads have begun. */
  readonly uploads: number[] = []
  clusterId = OWN
  zxid = 5
  onUpload = (): unknown => undefined
  readonly saver = new Saver(this, this.ownership, (use) => use(this.backup))

  get backup(): LocalBackup {
    const upload = async (name: string): Promise<void> => {
      this.uploads.push((this.now - START) / 1000)
      await this.onUpload()
      this.add(name)
    }
    return { clusterId: this.clusterId, zxid: this.zxid, upload }
  }

  async tickAt(seconds: number, zxid = this.zxid): Promise<void> {
    this.now = START + seconds * 1000
    this.zxid = zxid
    this.saver.tick({ clusterId: OWN, zxid })
    await new Promise(setImmediate)
  }
}

test('a leader beats every ten seconds, saves changes each minute, and reports both', async (t) => {
  const kept = [file(1, 1, 'kept.backup')]
  const leader = new Leader().add(...kept)
  for (const seconds of [0, 10, 19]) await leader.tickAt(seconds)
  t.deepEqual(leader.namesWith('alive'), [file(1, 5, 'alive', START + 10_000)])
  await leader.tickAt(45, 6)
  t.deepEqual(leader.saver.metrics(), {
    archiveFailures: 0,
    archiveAgeMs: 45_000,
    archiveLagMs: 35_000,
  })
  t.deepEqual(leader.saver.report(), {
    lastBackup: file(1, 5),
    savedAt: START,
    failure: undefined,
    kept,
  })
  for (const seconds of [55, 200]) await leader.tickAt(seconds)
  t.deepEqual(
    [leader.uploads, leader.namesWith('finger'), leader.warnings],
    [[0, 55], ['fingerprint-aaaa'], []],
  )
  leader.saver.tick(undefined)
  t.deepEqual([leader.saver.report(), leader.saver.metrics()], [undefined, { archiveFailures: 0 }])
  await leader.tickAt(201)
  t.deepEqual(
    [leader.saver.report()?.lastBackup, leader.saver.metrics()],
    [undefined, { archiveFailures: 0, archiveLagMs: 0 }],
  )
  leader.onUpload = () => Promise.reject(new Error('full'))
  await leader.tickAt(210, 7)
  t.is(leader.saver.metrics()['archiveLagMs'], 155_000)
})

test('a slow save runs alone, and is followed by a pause of ten times its duration', async (t) => {
  for (const isOwner of [true, false]) {
    const leader = new Leader().claim(1).add(file(1, isOwner ? 1 : makeZxid(1, 0), 'backup', 0))
    let finish = (): void => undefined
    const slow = new Promise<void>((resolve) => (finish = resolve))
    leader.onUpload = () => slow
    for (let seconds = 0; seconds <= 500; seconds += 10) {
      if (seconds === 20) finish()
      await leader.tickAt(seconds, 5 + Math.min(seconds, 380))
    }
    t.deepEqual(leader.uploads, isOwner ? [0, 220, 280, 340, 400] : [0, 200, 260, 320, 380])
    if (isOwner) continue
    t.regex(leader.warnings[0]!, /backup is newer than this ensemble's state. Until then/)
    t.deepEqual(
      leader.namesWith('other'),
      [260, 320, 380].map((at) => file(0, 5 + at, 'other-epoch0.backup', START + at * 1000)),
    )
  }
})

test('a failure is reported until it is over, with a warning every ten minutes', async (t) => {
  const leader = new Leader()
  const stateAt = async (seconds: number) => {
    await leader.tickAt(seconds)
    return [
      leader.saver.report()?.failure,
      leader.saver.metrics()['archiveFailures'],
      leader.warnings.length,
    ]
  }
  leader.clusterId = 'other'
  t.deepEqual(await stateAt(0), ['the ensemble has changed meanwhile', 1, 1])
  leader.isDown = true
  t.deepEqual(
    [await stateAt(590), await stateAt(600)],
    [
      ['down', 2, 1],
      ['down', 3, 2],
    ],
  )
  t.is(leader.warnings[1], 'the service goes on, but cannot save to its archive: down')
  leader.add(file(1, 5)).isDown = false
  t.deepEqual(await stateAt(610), [undefined, 3, 2])
  Object.assign(leader, {
    clusterId: OWN,
    zxid: 6,
    onUpload: () => Promise.reject(leader.saver.tick(undefined)),
  })
  t.deepEqual(await stateAt(620), [undefined, 3, 2])
  let lists = 0
  leader.files.list = () => new Promise(() => (lists += 1))
  for (const seconds of [630, 640]) await leader.tickAt(seconds)
  t.is(lists, 1)
})

test('a heartbeat deletes a single voter’s past end at once, and other ends the next time', async (t) => {
  const names = [
    file(1, 5, 'alive'),
    file(1, 5, 'ended-1-of-1'),
    file(2, 6, 'alive'),
    file(2, 5, 'ended-2-of-3'),
    file(2, 6, 'ended-1-of-1'),
    file(2, 5, 'ended-1-of-1'),
  ]
  const leader = new Leader().claim(2).add(file(2, 5), ...names)
  for (const [seconds, count] of [
    [0, 5],
    [10, 3],
  ] as const) {
    await leader.tickAt(seconds)
    t.deepEqual(
      names.filter((name) => leader.stored.has(name)),
      names.slice(0, count),
    )
  }
})

test('a last save uploads only what is missing, and records the end of each local voter', async (t) => {
  for (const [backup, isMissing] of [
    [file(2, 5), false],
    [file(2, 4), true],
    [file(1, 5), true],
  ] as const) {
    const ends = [
      file(2, 1, 'ended-3-of-3'),
      file(2, 4, 'ended-2-of-3'),
      file(2, 5, 'ended-1-of-3'),
    ]
    const leader = new Leader()
      .claim(2)
      .add(backup, file(1, 1, 'alive'), ends[0]!, ends[2]!, file(2, 3, 'ended-2-of-3'))
    await leader.saver.saveLast(leader.backup, 1, 3, new Map([[2, 4]]))
    await leader.tickAt(9, 6)
    t.is(leader.namesWith('alive').length, isMissing ? 0 : 1)
    await leader.tickAt(60)
    t.true(leader.stored.has(file(2, 6, 'alive', START + 60_000)))
    leader.isDown = true
    await leader.tickAt(70)
    t.deepEqual(
      [leader.uploads, leader.namesWith('ended'), leader.warnings],
      [isMissing ? [0] : [], ends, []],
    )
  }
})

test('a last save deletes few old ends, and does not prune for a new owner', async (t) => {
  const leader = new Leader()
    .claim(2)
    .add(
      file(1, 1, 'alive'),
      ...Array.from({ length: 40 }, (_, time) => file(2, 1, 'ended-1-of-1', time)),
    )
  leader.onUpload = () => leader.claim(3)
  await leader.saver.saveLast(leader.backup, 1, 1)
  t.deepEqual([leader.namesWith('ended').length, leader.namesWith('alive').length], [12, 1])
  t.deepEqual(leader.warnings, [
    `other instances have claimed the archive, and may lack the last save ${file(2, 5)}`,
  ])
})

test('a refused ensemble saves aside once, and only if its data is related', async (t) => {
  for (const clusterId of [RESTORED, 'stranger']) {
    const leader = new Leader()
      .claim(1, { clusterId })
      .add(file(1, 9), file(0, 1, 'other-aaaaaaaa.backup'))
    await leader.tickAt(0)
    for (leader.zxid of [5, 6])
      await t.throwsAsync(leader.saver.saveLast(leader.backup, 1, 1), { code: 'FOREIGN_CLUSTER' })
    await leader.tickAt(60, 7)
    t.deepEqual(leader.uploads, clusterId === RESTORED ? [0, 0] : [])
  }
})

test('the newest late backup of a former owner replaces the others', async (t) => {
  const leader = new Leader().claim(2, { after: file(1, 1) }).add(file(1, 6), file(1, 7))
  await leader.tickAt(0)
  t.deepEqual(leader.namesWith('backup'), [file(1, 7, 'kept.backup'), file(2, 5)])
  t.regex(leader.warnings.join(), /has saved after it was replaced/)
})

/** Returns the refusal, or else the generation, the backup that it follows, and the warnings. */
function tryToOwn(
  archive: MemoryArchive,
  clusterId = OWN,
  zxid = 9,
  isLeading = true,
): Promise<string> {
  return archive.ownership.own(archive, { clusterId, zxid }, isLeading).then(
    ({ listing, claim }) =>
      [listing.generation, ...(claim.after ? ['after'] : []), ...archive.warnings.splice(0)].join(
        ' ',
      ),
    (error: Error) => error.message,
  )
}

test('only a later state of the same service takes over, and keeps a backup that it may lack', async (t) => {
  const keeps = /^2 after .* restored or revived from other data.*kept.backup stays/
  for (const [clusterId, zxid, claim, source, expected] of [
    [
      RESTORED,
      9,
      { service: 'blog' },
      undefined,
      /this one, \w+\. Keep that archive.* an empty one$/,
    ],
    ['stranger', 9, {}, undefined, /run `restore \S+backup`. Keep that archive.* an empty one$/],
    [RESTORED, 5, {}, undefined, /may be newer .* named \*.other-bbbbbbbb.backup/],
    [
      OWN,
      9,
      { clusterId: revivedAt(1) },
      undefined,
      /may be newer .* named \*.other-aaaaaaaa.backup/,
    ],
    [
      RESTORED,
      6,
      { service: '' },
      { clusterId: OWN, zxid: 5 },
      /^2 after this restored ensemble takes the archive over/,
    ],
    [RESTORED, 6, {}, { clusterId: OWN, zxid: 4 }, keeps],
    [RESTORED, 6, {}, { clusterId: 'other', zxid: 5 }, keeps],
    [RESTORED, 6, {}, undefined, keeps],
    [revivedAt(4), 6, {}, undefined, keeps],
    [revivedAt(5), 6, {}, undefined, /^2 after$/],
    [OWN, 6, { service: 'blog' }, undefined, /^2$/],
  ] as const) {
    const archive = new MemoryArchive().claim(1, { ...claim, epoch: 7 }).add(file(1, 5))
    if (clusterId === RESTORED) archive.add(file(1, 5, 'ended-1-of-1'))
    archive.source = source
    t.regex(await tryToOwn(archive, clusterId, zxid), expected)
    for (const name of archive.namesWith('claim')) t.regex(archive.stored.get(name)!, /"epoch":7/)
  }
})

test('an older copy takes over after 30 s of silence, unless it has run beside the owner', async (t) => {
  for (const [hasAllVoters, isLeading, hasWritten, early, late] of [
    [
      true,
      true,
      false,
      /no longer writes there$/,
      /^2 after .* older copy.* tokens up to 4294967295\./,
    ],
    [
      true,
      false,
      true,
      /writes there. Until .*other-aaaaaaaa1700000000000.backup/,
      /while this copy of it ran. Keep/,
    ],
    [false, true, true, /writes there. Until .*other-aaaaaaaa.backup/, /^2 after/],
    [false, false, false, /^it may have writes that this voter lacks/, /this voter lacks/],
  ] as const) {
    const archive = new MemoryArchive().claim(1).add(file(1, 5), file(1, 6, 'alive'))
    archive.ownership.onServed({ ...LEADING, hasAllVoters })
    archive.now += 29_999
    t.regex(await tryToOwn(archive, OWN, 5, isLeading), early)
    if (hasWritten) archive.add(file(1, 7, 'alive'))
    archive.now += 1
    t.regex(await tryToOwn(archive, OWN, 5, isLeading), late)
  }
})

test('a copy also keeps the newest backup of the last generation that its log lacks', async (t) => {
  for (const generation of [1, 2]) {
    const own = makeZxid(1, 1)
    const archive = new MemoryArchive()
      .claim(2)
      .add(file(generation, 6), file(generation, 7), file(2, 8, 'alive'), file(2, own))
    archive.ownership.onServed({ ...LEADING, epochEnds: [5], beginning: undefined })
    archive.now += 30_000
    await tryToOwn(archive)
    t.deepEqual(
      archive.namesWith('kept'),
      [7, own].slice(-generation).map((zxid) => file(2, zxid, 'kept.backup')),
    )
  }
})

test('an unknown heartbeat is a rival’s only for a leader with all voters', async (t) => {
  for (const [hasAllVoters, isLeading, name, expected] of [
    [true, true, file(2, 7, 'alive'), /^3 after .* a copy of its directory saves there too/],
    [true, false, file(2, 7, 'alive'), /^2$/],
    [false, true, file(2, 7, 'alive'), /^2$/],
    [true, true, file(2, 7, 'ended-1-of-1'), /^2$/],
  ] as const) {
    const archive = new MemoryArchive()
      .claim(2)
      .add(file(1, 9, 'alive'), file(2, 5), file(2, 5, 'alive'), file(2, 6, 'alive'))
    archive.ownership.onHeartbeat(file(2, 6, 'alive'))
    archive.ownership.onServed({ ...LEADING, hasAllVoters })
    t.is(await tryToOwn(archive), '2')
    t.is(archive.state?.generation, hasAllVoters ? 2 : undefined)
    archive.add(name).ownership.onServed({ ...LEADING, hasAllVoters })
    t.regex(await tryToOwn(archive, OWN, 9, isLeading), expected)
  }
})

test('each leadership is compared anew, with a listing that is not older', async (t) => {
  for (const change of [{ epoch: 2 }, { beginning: { leader: 1, base: 6 } }]) {
    const archive = new MemoryArchive().claim(1).add(file(1, 5))
    archive.ownership.onServed({ ...LEADING, hasAllVoters: false })
    await tryToOwn(archive)
    const outcome = tryToOwn(archive)
    archive
      .add(file(1, 7, 'alive'))
      .ownership.onServed({ ...LEADING, hasAllVoters: false, ...change })
    t.regex(await outcome, /^it waits/)
  }
})

test('a directory remembers its first unchecked leadership, while it has all voters', async (t) => {
  const archive = new MemoryArchive()
  const stateAfter = async (change: Partial<Leadership>) => {
    archive.ownership.onServed({ ...LEADING, ...change })
    await archive.ownership.written
    return archive.state
  }
  const foreign = (archive.state = { clusterId: 'other', generation: 3 })
  t.is(await stateAfter({ epoch: 0, hasAllVoters: false }), foreign)
  await stateAfter({})
  t.deepEqual(await stateAfter({ beginning: { leader: 1, base: 6 } }), {
    clusterId: OWN,
    unchecked: LEADING.beginning,
  })
  archive.state = { clusterId: OWN, generation: 3, firstSeen: 'a' }
  t.deepEqual(await stateAfter({ hasAllVoters: false }), { clusterId: OWN, firstSeen: 'a' })
})

test('an owner claims again with a warning if files are lost, and gives up after three tries', async (t) => {
  const archive = new MemoryArchive().claim(1).add(file(1, 5), 'first.backup')
  archive.state = { clusterId: OWN, generation: 2 }
  const shrunk = /^2 the archive lacks files .* saves again now$/
  t.regex(await tryToOwn(archive), shrunk)
  for (const names of [[], [file(2, 5)]]) {
    archive.add(...names).stored.delete('00000002.claim')
    t.regex(await tryToOwn(archive), shrunk)
  }
  t.regex(await tryToOwn(archive.add(file(3, 5))), /00000003.claim is damaged/)
  let tries = 0
  archive.stored.clear()
  archive.files.create = async () => ++tries === 0
  t.deepEqual(
    [await tryToOwn(archive), tries, archive.warnings],
    ["its listing does not show this ensemble's claim", 3, []],
  )
})
