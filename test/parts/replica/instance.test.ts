/** One replica with `discover`, whose neighbours are only answers to its probes. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import type { NodeDescriptor } from '../../../lib/core/protocol/descriptor.js'
import { encodeVoterList } from '../../../lib/core/protocol/voter-list.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type { Effect } from '../../../lib/core/replica/effect.js'
import type { Input } from '../../../lib/core/replica/input.js'
import type { InstanceOptions } from '../../../lib/core/replica/instance/events.js'
import { loadTree } from '../../../lib/core/replica/load.js'
import { DEFAULT_BOUNDS } from '../../../lib/core/replica/options.js'
import { Replica } from '../../../lib/core/replica/replica.js'
import { Overlay } from '../../../lib/core/tree/leader/overlay.js'
import { prepareOwn } from '../../../lib/core/tree/leader/prepare.js'
import { DEFAULT_TIMING } from '../../../lib/core/zab/options.js'
import { Disk } from '../../../lib/testing/disk.js'
import { memberOf } from '../transport/support.js'
import { Leader, create } from '../tree/leader.js'
import { WALL } from './cluster.js'

const OPTIONS = { service: 's', address: 'tcp://one:1', zone: '', size: 3, founders: 1, mainId: 1 }
const NO_LEADER = 'the ensemble has no leader, so writes wait. '
const NO_LINKS = 'replica 2 (no link), replica 3 (no link)'
const revive = (dir: string): string =>
  `If the other voters are gone for good, keep this instance running, and run \`vivarium revive --dir ${dir}\` in it. The newest writes may then be lost`

/** The listed addresses. A probe of one without a descriptor never ends. */
type Listed = Record<string, NodeDescriptor | undefined>

/** A voter that has the same data as that disk. */
function neighbour({ meta, lastZxid: zxid }: Disk, id: number, changes = {}): NodeDescriptor {
  const data = { clusterId: meta.clusterId, hasData: true, epoch: meta.currentEpoch, zxid }
  const role = { voter: true, leader: undefined, founders: undefined, known: [] }
  return { service: 's', id, incarnationKey: 0, address: `host${id}`, ...data, ...role, ...changes }
}

/** Runs replica 1 from the time 0. Its disk, its lookups and its probes answer at once. */
class Host {
  now = 0
  readonly replica: Replica
  readonly disk: Disk
  readonly #listed: Listed
  readonly #incarnationKey: number
  readonly #effects: (Effect & { at: number })[] = []

  constructor(
    changes: Partial<InstanceOptions> = {},
    disk = new Disk(new Random(1)),
    listed: Listed = {},
  ) {
    const instance = { ...OPTIONS, ...changes }
    const rest = { process: undefined, timing: DEFAULT_TIMING, bounds: DEFAULT_BOUNDS }
    this.replica = new Replica({ id: 1, voterIds: [], instance, ...rest }, new Random(2))
    this.disk = disk
    this.#listed = listed
    const recovered = disk.recover()
    this.#incarnationKey = recovered.incarnationKey
    this.give({ kind: 'start', recovered })
  }

  /** Removes the effects of that kind. Returns the time of each, and one of its fields. */
  take(kind: Effect['kind'], field?: string): unknown[] {
    const all = this.#effects.splice(0)
    this.#effects.push(...all.filter((effect) => effect.kind !== kind))
    const taken = all.filter((effect) => effect.kind === kind)
    return taken.map((each) =>
      field === undefined ? each.at : [each.at, Reflect.get(each, field)],
    )
  }

  give(...inputs: Input[]): void {
    for (const input of inputs)
      for (const effect of this.replica.step({ mono: this.now, wall: WALL + this.now }, input)) {
        this.#effects.push({ ...effect, at: this.now })
        const answer = this.#answer(effect)
        if (answer !== undefined) inputs.push(answer)
      }
  }

  runTo(end: number): void {
    while (this.replica.deadline <= end) {
      this.now = Math.max(this.now, this.replica.deadline)
      this.give({ kind: 'timeout' })
    }
    this.now = end
  }

  #answer(effect: Effect): Input | undefined {
    if (effect.kind === 'lookUp') return { kind: 'listed', addresses: Object.keys(this.#listed) }
    if (effect.kind === 'reload')
      return { kind: 'start', recovered: this.disk.reload(this.#incarnationKey) }
    if (effect.kind === 'persist') {
      this.disk.write(effect.writes)
      return { kind: 'persisted', ticket: effect.ticket }
    }
    if (effect.kind !== 'probe') return undefined
    const descriptor = this.#listed[effect.address]
    if (descriptor === undefined && effect.address in this.#listed) return undefined
    return { kind: 'descriptor', address: effect.address, descriptor }
  }
}

/** The disk of one of three voters, with a session of that timeout. */
function survivor(timeoutMs = 4000): Disk {
  const founder = new Host()
  founder.runTo(2000)
  const origin = { replica: 1, incarnationKey: 0, view: 1, number: 1 }
  const requests = [{ kind: 'createSession', origin, timeoutMs } as const]
  founder.give({ kind: 'view', view: 1, output: { kind: 'requests', requests } })
  const { disk } = founder
  const registry = { ...disk.meta.registry, asOf: disk.lastZxid, voterIds: [1, 2, 3] }
  return Object.assign(disk, { meta: { ...disk.meta, registry }, decided: disk.lastZxid })
}

test('an instance founds after two steady seconds, warns once, and then looks up less often', (t) => {
  const host = new Host()
  host.runTo(1999)
  const waitingFor = 'the list of instances to stay the same'
  t.like(host.replica.status, { waitingFor, isSettled: false })
  t.like(host.replica.descriptor, { hasData: false, voter: false, leader: undefined })
  t.deepEqual(host.replica.descriptor?.founders, [])
  host.runTo(12_000)
  t.deepEqual(host.take('warn', 'text'), [
    [
      2000,
      'instance 1 has founded a new, empty ensemble. That is right at the first start of a service. Otherwise the former ensemble is lost or cannot be reached',
    ],
  ])
  t.deepEqual(host.take('lookUp'), [0, 500, 1000, 1500, 2000, 7000, 12_000])
  t.like(host.replica.status, { role: 'leading', waitingFor: undefined, isSettled: true })
  const { meta, lastZxid: zxid } = host.disk
  const data = { clusterId: meta.clusterId, hasData: true, epoch: meta.currentEpoch, zxid }
  t.like(host.replica.descriptor, { ...data, voter: true, leader: 1, founders: undefined })
  host.give({ kind: 'revive' })
  t.deepEqual(host.take('revived', 'refusal'), [[12_000, 'the ensemble has a leader']])
})

test('an empty instance that leaves ends at once, and neither founds nor asks its archive', (t) => {
  for (const hasArchive of [true, false]) {
    const host = new Host({ founders: 1, hasArchive })
    host.give({ kind: 'leave' })
    host.runTo(3000)
    t.deepEqual([host.take('left'), host.take('warn'), host.take('askArchive')], [[0], [], []])
    t.like(host.replica.descriptor, { hasData: false, founders: undefined })
  }
})

test('with founders 0, an instance does not ask its archive', (t) => {
  const host = new Host({ founders: 0, hasArchive: true })
  host.runTo(3000)
  t.deepEqual(host.take('askArchive'), [])
})

test('a founder continues the state from its archive as the only voter', (t) => {
  const [leader, host] = [new Leader(), new Host({ founders: 1, hasArchive: true })]
  leader.submit(leader.openSession(), create('/a'))
  leader.commit()
  host.runTo(2000)
  t.deepEqual([host.take('askArchive'), host.replica.status?.waitingFor], [[2000], 'its archive'])
  const restored = { tree: leader.tree, clusterId: 'old', epoch: 20, warning: undefined }
  host.give({ kind: 'archive', verdict: { kind: 'restored', ...restored } })
  t.deepEqual(host.take('reload', 'reason'), [[2000, 'it has restored a backup']])
  t.like(host.replica.status, { established: true, clusterId: 'old', epoch: 21, voters: [1] })
  t.deepEqual([host.replica.loaded?.tree.get('/a')?.czxid, host.take('warn')], [makeZxid(7, 2), []])
})

test('an instance with data hides until all have answered, and for five seconds at most', (t) => {
  for (const isResident of [false, true]) {
    t.truthy(new Host({ isResident }, survivor()).replica.descriptor)
    const slow = new Host({ isResident }, survivor(), { silent: undefined })
    slow.runTo(4999)
    t.is(slow.replica.descriptor !== undefined, isResident)
    slow.runTo(5000)
    t.truthy(slow.replica.descriptor)
  }
})

test('a copy takes no part while its original answers, and warns every ten minutes', (t) => {
  const disk = survivor()
  const host = new Host({}, disk, { host1: neighbour(disk, 1), host2: neighbour(disk, 2) })
  host.runTo(11_000)
  host.give({ kind: 'revive' })
  t.deepEqual(host.take('revived', 'refusal'), [
    [11_000, 'it starts, or another instance has its id'],
  ])
  t.deepEqual([host.replica.descriptor, host.take('dial'), host.take('warn')], [undefined, [], [0]])
  const hidden = 'It takes no part while the instance at host1 has the same id'
  t.is(host.replica.status?.waitingFor, `${NO_LINKS}. ${hidden}`)
  const probed = { kind: 'descriptor', address: 'host1', descriptor: neighbour(disk, 1) } as const
  for (host.now of [599_999, 600_000]) host.give(probed)
  t.deepEqual(host.take('warn'), [600_000])
})

test('after ten seconds without a leader a survivor advises a revival, which makes it lead', (t) => {
  const host = new Host({ dir: '/my dir' }, survivor())
  const { clusterId, currentEpoch } = host.disk.meta
  const lineage = `-${clusterId.slice(0, 16)}-${currentEpoch}-${host.disk.lastZxid}`
  host.runTo(9999)
  t.deepEqual([host.replica.status?.waitingFor, host.take('lookUp').length], [NO_LINKS, 20])
  host.runTo(14_000)
  t.deepEqual(host.take('lookUp'), [11_500, 13_500])
  const advice = revive('"/my dir"')
  t.deepEqual(host.take('warn', 'text'), [[10_000, NO_LEADER + advice]])
  t.is(host.replica.status?.waitingFor, `${NO_LINKS}. ${advice}`)
  host.give({ kind: 'revive' }, { kind: 'revive' })
  t.deepEqual(host.take('revived', 'refusal'), [
    [14_000, 'it waits for its disk'],
    [14_000, undefined],
  ])
  t.like(host.replica.status, { established: true, epoch: currentEpoch + 101, voters: [1] })
  t.is(host.disk.meta.clusterId.replace(/^[\da-f]{16}/, ''), lineage)
})

test('a revival waits for the longest session timeout, and for two minutes at most', (t) => {
  for (const [timeoutMs, waitMs] of [
    [11_000, 11_000],
    [500_000, 120_000],
  ] as const) {
    const host = new Host({}, survivor(timeoutMs))
    for (host.now of [10_000, waitMs - 1, waitMs]) host.give({ kind: 'timeout' })
    const refusal = `the locks of the lost leader may hold for ${waitMs} ms after its end`
    t.deepEqual(host.take('warn', 'text'), [
      [10_000, `${NO_LEADER}This replica cannot revive it: ${refusal}`],
      [waitMs, NO_LEADER + revive('DIR')],
    ])
  }
})

test('a survivor names the voters that it dials in vain, and only a main slot warns of them', (t) => {
  const refusal = 'This replica cannot revive it: a majority of the voters answers'
  for (const mainId of [1, 9]) {
    const disk = survivor()
    const host = new Host({ mainId, mainAddress: 'main' }, disk, { host2: neighbour(disk, 2) })
    host.runTo(10_000)
    t.deepEqual(host.take('dial', 'peers'), [[0, new Map([[2, 'host2']])]])
    t.is(host.replica.status?.waitingFor, `${NO_LINKS}; it dials replica 2 at host2. ${refusal}`)
    const warning = [10_000, `${NO_LEADER}There is no link to replica 2 at host2. ${refusal}`]
    t.deepEqual(host.take('warn', 'text'), mainId === 1 ? [warning] : [])
    t.is(host.take('probe', 'address').join().includes('main'), mainId !== 1)
  }
})

test('a member joins a revived ensemble without its vote, unless it has newer txns', (t) => {
  for (const lacking of [0, 1]) {
    const disk = survivor()
    const { clusterId: former, currentEpoch } = disk.meta
    const clusterId = `${'0'.repeat(16)}-${former.slice(0, 16)}-${currentEpoch}-${disk.lastZxid - lacking}`
    const host = new Host({}, disk, { host2: neighbour(disk, 2, { clusterId, leader: 2 }) })
    host.runTo(250)
    t.like(
      disk.meta,
      lacking === 0 ? { clusterId, voter: false } : { clusterId: former, voter: true },
    )
    t.is(host.replica.loaded?.zab.isAbstaining, lacking > 0)
  }
})

test('a voter without a majority leaves after five seconds, and warns if no other has data', (t) => {
  for (const hasData of [false, true]) {
    const disk = survivor()
    const host = new Host({}, disk, { host2: neighbour(disk, 2, { hasData }) })
    host.give({ kind: 'leave' })
    host.runTo(6000)
    t.deepEqual([host.take('left'), host.take('warn')], [[5000], hasData ? [] : [5000]])
  }
})

test('a founding without a txn is given up after five seconds, unless a founder may have one', (t) => {
  for (const other of [{ hasData: false }, { hasData: true }, undefined]) {
    const disk = new Disk(new Random(1))
    const { meta } = survivor()
    disk.meta = { ...meta, registry: { ...meta.registry, asOf: 0 } }
    const { clusterId } = meta
    const host = new Host({ founders: 2 }, disk, { host2: other && neighbour(disk, 2, other) })
    host.runTo(4999)
    t.like(disk.meta, { clusterId, voter: true })
    host.runTo(5000)
    const empty = { clusterId: '', voter: false, acceptedEpoch: 0, currentEpoch: 0 }
    t.like(disk.meta, other?.hasData === false ? empty : { clusterId, voter: true })
  }
})

test('a served instance dials the stored addresses, unless an unlinked voter has told a newer one', (t) => {
  const [disk, voterIds] = [survivor(), [1, 2, 3]]
  const overlay = new Overlay(loadTree(disk.recover()))
  const listAt = (zxid: number, name: string) => {
    const data = encodeVoterList(
      voterIds.map((id) => ({ id, address: `tcp://${name}:${id}` })),
      zxid,
    )
    const registration = { voterIds, removed: undefined }
    const txn = prepareOwn(overlay, { kind: 'reconfigure', ...registration, data }, zxid, WALL)
    return [{ zxid, txn, registration }]
  }
  const [last, epoch] = [disk.lastZxid + 1, disk.meta.currentEpoch + 1]
  disk.write([{ kind: 'append', entries: listAt(last, 'old'), decided: last }])
  const host = new Host({}, disk, { host2: neighbour(disk, 2), host3: neighbour(disk, 3) })
  const dialledAfter = (...messages: object[]): unknown => {
    host.now += 100
    for (const message of messages) host.give({ kind: 'message', link: 2, message } as never)
    const [, peers] = host.take('dial', 'peers').at(-1) as [number, Map<number, string>]
    return [...peers.values()]
  }
  t.deepEqual(dialledAfter(), ['host2', 'host3'])
  const { clusterId, registry } = disk.meta
  host.give({ kind: 'linkUp', link: 2, member: memberOf(2, { clusterId }) })
  const served = dialledAfter(
    { kind: 'notification', state: 'leading', established: true, vote: { leader: 2 } },
    { kind: 'leaderInfo', epoch },
    { kind: 'diff', from: last },
    { kind: 'newLeader', epoch, clusterId, lastZxid: last, registry },
    { kind: 'upToDate', epoch, committed: last },
  )
  t.deepEqual(served, ['tcp://old:2', 'host3'])
  const zxid = makeZxid(epoch, 1)
  const proposal = { kind: 'proposal', entries: listAt(zxid, 'new') }
  t.deepEqual(dialledAfter(proposal, { kind: 'commit', zxid }), ['tcp://new:2', 'tcp://new:3'])
})

/** A listed instance without data, with that service name. */
function stranger(id: number, service: string, changes = {}): NodeDescriptor {
  const empty = { clusterId: '', hasData: false, voter: false, founders: [] }
  return neighbour(new Disk(new Random(1)), id, { ...empty, service, isNamed: true, ...changes })
}

function warningsOf(host: Host, pattern: RegExp): string[] {
  return host
    .take('warn', 'text')
    .map(String)
    .filter((text) => pattern.test(text))
}

test('an instance that lacks founders names the other service names, but not in its status', (t) => {
  for (const founders of [0, 3]) {
    const listed = { a: stranger(2, 'shop'), b: stranger(3, 'shop') }
    const host = new Host({ founders, isNamed: true }, undefined, listed)
    host.runTo(1999)
    t.deepEqual(host.take('warn'), [])
    host.runTo(60_000)
    t.deepEqual(
      warningsOf(host, /./).map((text) => text.replace(/^\d+,/, '')),
      [
        'the listed instance at host2 (without data) does not count, because it has the name "shop", and this one has the name "s" (the option `name`, or VIVARIUM_NAME). If both belong to one service, give all its instances the same name',
      ],
    )
    t.notRegex(host.replica.status?.waitingFor ?? 'shop', /shop/)
  }
})

test('a service that has enough instances is silent about another service in its list', (t) => {
  const host = new Host({ isNamed: true }, undefined, { a: stranger(2, 'shop', { hasData: true }) })
  host.runTo(20_000)
  t.is(host.replica.status?.role, 'leading')
  t.deepEqual(warningsOf(host, /shop/), [])
})

test('the advice on another name never stops an instance with data for an empty one', (t) => {
  const listed = { a: stranger(2, 'shop'), b: stranger(3, 'shop', { hasData: true }) }
  const empty = new Host({ founders: 3, isNamed: true }, undefined, listed)
  const renamed = new Host({ isNamed: true }, survivor(), listed)
  for (const host of [empty, renamed]) host.runTo(20_000)
  t.regex(warningsOf(empty, /shop/).join(), /host3 \(with data\).*keep the instances with data/)
  t.regex(warningsOf(renamed, /shop/).join(), /undo the change of the name, and keep all data$/)
})

test('the names and addresses of other services are escaped, shortened and limited in number', (t) => {
  const text = `\u001B[2J\u009B\u202E\n${'x'.repeat(1000)}`
  const strangers = [2, 3, 4, 5].map((id) => [id, stranger(id, id + text, { address: text })])
  const host = new Host({ founders: 3, isNamed: true }, undefined, Object.fromEntries(strangers))
  host.runTo(5000)
  const warnings = warningsOf(host, /does not count/)
  t.is(warnings.length, 3)
  for (const warning of warnings) {
    t.notRegex(warning, /[\p{Cc}\u202E]/u)
    t.true(warning.length < 1000)
  }
})

test('an instance warns of a derived loopback address once it meets one of another machine', (t) => {
  for (const [address, isAddressDerived, other, count] of [
    ['tcp://127.0.1.1:1', true, 'tcp://10.0.0.2:1', 1],
    ['tcp://[::1]:1', true, 'tcp://two:1', 1],
    ['tcp://127.0.1.1:1', false, 'tcp://10.0.0.2:1', 0],
    ['tcp://127.0.1.1:1', true, 'tcp://127.0.0.1:2', 0],
    ['tcp://10.0.0.1:1', true, 'tcp://10.0.0.2:1', 0],
  ] as const) {
    const listed = { a: stranger(2, 's', { address: other }) }
    const host = new Host({ founders: 3, address, isAddressDerived }, undefined, listed)
    host.runTo(5000)
    t.is(warningsOf(host, /advertises the loopback address/).length, count, address + other)
  }
})
