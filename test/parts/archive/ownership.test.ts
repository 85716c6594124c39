/**
 * The rule of ownership for directories with all voters, in virtual time. test/simulation/platform/
 * checks it with instances.
 */
import test from 'ava'
import { Listing, createClaim, nameOf } from '../../../lib/app/archive/listing.js'
import type { ArchiveFiles } from '../../../lib/app/archive/listing.js'
import { Ownership } from '../../../lib/app/archive/ownership.js'
import { Saver } from '../../../lib/app/archive/saver.js'
import type { ArchivingState } from '../../../lib/app/archive/archive-env.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'

const CLUSTER = 'a'.repeat(32)

/** An archive, and the machines that use it. A backup is the list of a history's writes. */
class Site {
  readonly stored = new Map<string, string>()
  readonly running = new Set<Machine>()
  now = 1_800_000_000_000
  isDown = false
  readonly files: ArchiveFiles = {
    list: async () => (this.isDown ? Promise.reject(new Error('down')) : [...this.stored.keys()]),
    read: async (name) => this.stored.get(name)!,
    create: async (name, text) => !this.stored.has(name) && this.stored.set(name, text).has(name),
    delete: async (name) => this.stored.delete(name),
    copy: async (from, to) => void this.stored.set(to, this.stored.get(from)!),
  }

  async pass(seconds: number, each = (): void => undefined): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.now += 1000
      each()
      for (const machine of this.running) machine.tick()
      await new Promise(setImmediate)
    }
  }

  has(write: string): boolean {
    return [...this.stored.values()].some((text) => text.split(' ').includes(write))
  }

  get newest(): string[] {
    return this.stored.get(new Listing([...this.stored.keys()]).newestBackup!.name)!.split(' ')
  }
}

class Machine {
  readonly warnings: string[] = []
  disk = {
    clusterId: CLUSTER,
    epoch: 1,
    zxid: makeZxid(1, 0),
    epochEnds: [0],
    writes: [] as string[],
    remembered: undefined as ArchivingState | undefined,
  }
  readonly #site: Site
  #saver!: Saver

  constructor(site: Site, from?: Machine) {
    this.#site = site
    if (from !== undefined) this.disk = structuredClone(from.disk)
  }

  /** Begins to lead, and opens a session. */
  lead(keepsEpoch: boolean): void {
    const { disk } = this
    if (!keepsEpoch) {
      disk.epochEnds.push(disk.zxid)
      disk.zxid = makeZxid((disk.epoch += 1), 0)
    }
    this.write('session')
  }

  start(keepsEpoch: boolean): this {
    const [site, { disk }] = [this.#site, this]
    const beginning = { leader: 1, base: disk.zxid }
    this.lead(keepsEpoch)
    const ownership = new Ownership({
      read: async () => disk.remembered,
      write: async (remembered) => void (disk.remembered = remembered),
      sourceOf: () => undefined,
      restoreCommand: () => 'vivarium restore',
    })
    ownership.onServed({ ...disk, beginning, hasAllVoters: true })
    const around = {
      files: site.files,
      service: '',
      fingerprints: ['fingerprint-none'] as const,
      clock: { mono: () => site.now, wall: () => site.now },
      warn: (text: string) => void this.warnings.push(text),
    }
    this.#saver = new Saver(around, ownership, (use) => use(this.#backup()))
    site.running.add(this)
    return this
  }

  write(name: string): void {
    this.disk.zxid += 1
    this.disk.writes.push(name)
  }

  tick(): void {
    this.#saver.tick(this.disk)
  }

  async stop(): Promise<void> {
    this.#site.running.delete(this)
    await this.#saver
      .saveLast(this.#backup(), 1, 1)
      .catch((error) => this.warnings.push(`${error}`))
  }

  /** Another process of the same directory. */
  sibling(): Machine {
    return Object.assign(new Machine(this.#site), { disk: this.disk })
  }

  /** A short life of its process. */
  async run(keepsEpoch: boolean, ...writes: string[]): Promise<this> {
    this.start(keepsEpoch)
    for (const write of writes) this.write(write)
    await this.#site.pass(2)
    await this.stop()
    return this
  }

  #backup() {
    const { clusterId, zxid, writes } = this.disk
    const text = writes.join(' ')
    const upload = async (name: string) => void (await this.#site.files.create(name, text))
    return { clusterId, zxid, upload }
  }
}

/** Makes the archive prune all that it ever will, with days of runs and new generations. */
async function age(site: Site, machine: Machine, keepsEpoch: boolean): Promise<void> {
  for (let day = 0; day < 10; day++) {
    site.now += 86_400_000
    const { generation } = new Listing([...site.stored.keys()])
    await createClaim(site.files, generation + 1, { service: '', clusterId: 'idle', epoch: 0 })
    await machine.run(keepsEpoch, 'later')
  }
}

for (const keepsEpoch of [false, true]) {
  const how = keepsEpoch ? 'in one epoch' : 'in new epochs'

  test(`restarts and crashes ${how} keep no copy, and cause no warning`, async (t) => {
    const site = new Site()
    const machine = new Machine(site)
    for (let life = 0; life < 12; life++) {
      machine.start(keepsEpoch).write(`write${life}`)
      await site.pass([0, 2, 25][life % 3]!)
      if (life % 2 === 1) await machine.stop()
    }
    t.deepEqual(machine.warnings, [])
    t.deepEqual(new Listing([...site.stored.keys()]).kept, [])
    t.is(site.newest.at(-1), 'write11')
  })

  test(`a slow last save ${how} does not take the next process for another history`, async (t) => {
    const site = new Site()
    const first = (await new Machine(site).run(keepsEpoch)).start(keepsEpoch)
    site.running.delete(first)
    await site.pass(1)
    await first.sibling().run(keepsEpoch, 'next')
    await first.stop()
    t.deepEqual(first.warnings, [])
    t.like(new Listing([...site.stored.keys()]), { generation: 1, kept: [] })
  })

  test(`a snapshot that overtakes the archive during an outage ${how} prunes no write`, async (t) => {
    const site = new Site()
    const original = await new Machine(site).run(keepsEpoch, 'yesterday')
    const snapshot = new Machine(site, original)
    await original.run(keepsEpoch, 'today')
    site.isDown = true
    for (const _ of [1, 2]) await snapshot.run(keepsEpoch, 'a', 'b', 'c')
    site.isDown = false
    await snapshot.run(keepsEpoch, 'back')
    t.is(site.newest.at(-1), 'back')
    await age(site, snapshot, keepsEpoch)
    t.true(site.has('today'))
    t.is(snapshot.warnings.filter((text) => /older copy.*tokens up to \d+/.test(text)).length, 1)
  })

  test(`a clone of a running service ${how} saves as a non-owner, also while its original pauses`, async (t) => {
    const site = new Site()
    const original = new Machine(site).start(keepsEpoch)
    await site.pass(65)
    const clone = new Machine(site, original).start(keepsEpoch)
    await site.pass(400, () => {
      original.write('real')
      for (const _ of [1, 2, 3]) clone.write('test')
    })
    await original.stop()
    clone.write('last')
    await site.pass(120)
    t.false(site.newest.includes('test'))
    t.deepEqual(site.newest, original.disk.writes)
    t.true(site.has('last'))
    t.is([...site.stored.keys()].filter((name) => name.includes('.other-')).length, 3)
    t.regex(original.warnings.join(), /a copy of its directory saves there too/)
    t.regex(clone.warnings.join(), /cannot save/)
  })
}

test('a voter that keeps its epoch deletes its former end before its first backup', async (t) => {
  const site = new Site()
  const machine = await new Machine(site).run(true, 'first')
  await site.pass(60)
  machine.start(true).write('second')
  await site.pass(1)
  t.is(site.newest.at(-1), 'second')
  t.notRegex([...site.stored.keys()].join(), /ended/)
})

test('a script that ends before its first heartbeat leaves one `ended` file', async (t) => {
  const site = new Site()
  const machine = new Machine(site)
  for (let run = 0; run < 5; run++) await machine.start(false).stop()
  const listing = new Listing([...site.stored.keys()])
  t.is(listing.files.filter(({ kind }) => kind === 'ended').length, 1)
  t.true(listing.hasEndedInOrder)
})

test('a snapshot that has first run without the archive is noticed by its log', async (t) => {
  const site = new Site()
  const original = new Machine(site).start(false)
  await site.pass(5)
  const snapshot = new Machine(site, original)
  original.write('today')
  await site.pass(15)
  await original.stop()
  snapshot.lead(false)
  await snapshot.run(false)
  await age(site, snapshot, false)
  t.true(site.has('today'))
})

test('a former owner that returns saves aside, and is not told to restore', async (t) => {
  const site = new Site()
  const production = await new Machine(site).run(false, 'first')
  const drill = new Machine(site, production)
  Object.assign(drill.disk, { clusterId: 'b'.repeat(24) + 'a'.repeat(8), epoch: 1000 })
  await drill.run(false, 'test')
  await production.run(false, 'second')
  await age(site, drill, false)
  t.true(site.has('second'))
  t.regex(production.warnings.join(), /backups are named \*\.other-a{8}\.backup/)
  t.notRegex(production.warnings.join(), /vivarium restore/)
})

test('a former owner takes the archive back from a stopped copy, and keeps its backup', async (t) => {
  const site = new Site()
  const original = await new Machine(site).run(false, 'first')
  const snapshot = new Machine(site, original)
  await original.run(false, 'second')
  await snapshot.run(false, 'test')
  await original.run(false, 'third')
  t.deepEqual(site.newest, original.disk.writes)
  await age(site, original, false)
  t.true(site.has('test'))
  t.regex(original.warnings.join(), /may have writes that this ensemble lacks/)
})

for (const ranBeside of [false, true]) {
  const outcome = ranBeside
    ? 'never takes over if it ran beside it'
    : 'takes over, and keeps a copy'
  test(`a former owner that overtakes the zxids of a restored one ${outcome}`, async (t) => {
    const site = new Site()
    const former = await new Machine(site).run(false, 'first')
    const restored = new Machine(site, former)
    Object.assign(restored.disk, { clusterId: 'b'.repeat(24) + 'a'.repeat(8), epoch: 10 })
    restored.start(false).write('restored')
    await site.pass(15)
    if (ranBeside) former.start(false)
    await site.pass(25)
    await restored.stop()
    if (ranBeside) await former.stop()
    for (let life = 0; life < 12; life++) await former.run(false, 'former')
    t.deepEqual(site.newest, (ranBeside ? restored : former).disk.writes)
    await age(site, former, false)
    t.true(site.has('restored'))
  })
}

test('a backup that arrives after a takeover is kept', async (t) => {
  const site = new Site()
  const former = await new Machine(site).run(false, 'first')
  const restored = new Machine(site, former)
  Object.assign(restored.disk, { clusterId: 'b'.repeat(24) + 'a'.repeat(8), epoch: 1000 })
  await restored.run(false)
  await site.files.create(nameOf(1, former.disk.zxid + 1, site.now, 'backup'), 'first late')
  await restored.run(false)
  await age(site, restored, false)
  t.true(site.has('late'))
  t.regex(restored.warnings.join(), /saved after it was replaced/)
})

test('a service that saves beside `first.backup` says that the file no longer counts', async (t) => {
  const site = new Site()
  site.stored.set('first.backup', 'old')
  t.regex((await new Machine(site).run(false)).warnings.join(), /did not restore first\.backup/)
})

test('a leadership is recorded later if the file about the archive cannot be read now', async (t) => {
  const written: ArchivingState[] = []
  const errors = [new Error('EMFILE')]
  const ownership = new Ownership({
    read: async () => (errors.length > 0 ? Promise.reject(errors.pop()) : written.at(-1)),
    write: async (state) => void written.push(state),
    sourceOf: () => undefined,
    restoreCommand: () => '',
  })
  for (const epoch of [1, 2]) {
    const beginning = { leader: 1, base: makeZxid(epoch, 0) }
    ownership.onServed({ clusterId: CLUSTER, epoch, epochEnds: [], beginning, hasAllVoters: true })
    await ownership.written
  }
  t.deepEqual(written, [{ clusterId: CLUSTER, unchecked: { leader: 1, base: makeZxid(1, 0) } }])
})

test('a shutdown that interrupts a claim does not take its directory for an older copy', async (t) => {
  const site = new Site()
  const machine = await new Machine(site).run(true, 'first')
  const claim = site.stored.get('00000001.claim')!
  site.stored.set('00000001.claim', claim.replace('"format":2', '"format":1'))
  const { files } = site
  const create = files.create.bind(files)
  files.create = async (name, text) => {
    const isCreated = await create(name, text)
    return name === '00000002.claim' ? Promise.reject(new Error('aborted')) : isCreated
  }
  await machine.run(true, 'second')
  t.notRegex(machine.warnings.join(), /older copy/)
  t.deepEqual(new Listing([...site.stored.keys()]).kept, [])
  t.true(site.newest.includes('second'))
})

test('a process whose claim has failed keeps the backup of a copy that has claimed instead', async (t) => {
  const site = new Site()
  const original = await new Machine(site).run(true, 'first')
  const copy = new Machine(site, original)
  const claim = site.stored.get('00000001.claim')!
  site.stored.set('00000001.claim', claim.replace('"format":2', '"format":1'))
  const { files } = site
  const create = files.create.bind(files)
  await new Promise<void>((resolve) => {
    files.create = () => {
      resolve()
      return Promise.reject(new Error('unavailable'))
    }
    original.disk.zxid += 1000
    original.start(true).tick()
  })
  files.create = create
  site.running.delete(original)
  await copy.run(true, 'of the copy')
  await original.stop()
  const kept = new Listing([...site.stored.keys()]).kept
  t.regex(kept.map((name) => site.stored.get(name)).join(), /of the copy/)
})
