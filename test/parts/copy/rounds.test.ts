// How a client's copy reads when its server refuses requests, or its znodes keep changing.
import test from 'ava'
import { AreaWatches } from '../../../lib/client/copy/area-watches.js'
import { Area, Areas } from '../../../lib/client/copy/areas.js'
import { Consistency } from '../../../lib/client/copy/consistency.js'
import { CopiedTree } from '../../../lib/client/copy/copied-tree.js'
import { PendingChanges, SELF } from '../../../lib/client/copy/pending-changes.js'
import { Round } from '../../../lib/client/copy/round.js'
import { Update } from '../../../lib/client/copy/update.js'
import { ZOOKEEPER_SEQUENCE_LAST } from '../../../lib/core/protocol/sequence.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { scripted, statWith } from '../client/scripted.js'
import { VirtualClock } from '../session/virtual-clock.js'

const { BAD_ARGUMENTS, NO_AUTH, NO_NODE, THROTTLED_OP } = WIRE_ERROR
const LISTING = '[getChildren /a, getData /a]'
const znode = (fields = {}) => ({ kind: 'getData', ...statWith(fields) })
const listing = (children: string[], fields = {}) => ({
  results: [{ kind: 'getChildren', children }, znode({ numChildren: children.length, ...fields })],
})

/** A mirror of /a whose watches are set, and whose first listing is unanswered. */
async function mirrored(extent: 'children' | 'subtree') {
  const { server, client } = await scripted()
  const events: string[] = []
  const mirror = client.mirror('/a', extent, { onEvent: (e) => events.push(`${e.type} ${e.path}`) })
  await server.answer(...(await server.requests()).slice(1).map(() => 0))
  return { server, client, mirror, events }
}

function following(path: string, extent: Area['extent']) {
  const [areas, area] = [new Areas(), new Area(path, extent)]
  areas.add(Object.assign(area, { phase: 'following', isLoaded: true }))
  return { areas, area, tree: new CopiedTree(areas), pending: new PendingChanges() }
}

test('a refused listing is made with single reads, each repeated after 250 ms', async (t) => {
  const { server, client, mirror } = await mirrored('children')
  const parent = statWith({ czxid: 5, numChildren: 1 })
  t.deepEqual(await server.answer(BAD_ARGUMENTS), ['getChildren2 /a'])
  await server.answer(THROTTLED_OP)
  t.deepEqual([await server.requests(249), await server.requests(1)], [[], ['getChildren2 /a']])
  t.deepEqual(await server.answer({ children: ['old'], ...statWith() }), ['getData /a'])
  // The names belong to a parent that was replaced meanwhile.
  t.deepEqual(await server.answer(parent), [LISTING])
  const results = [{ kind: 'error', err: BAD_ARGUMENTS }, znode()]
  t.deepEqual(await server.answer({ results }), ['getChildren2 /a'])
  await server.answer({ children: ['b'], ...parent })
  await server.answer(THROTTLED_OP)
  t.deepEqual([await server.requests(250), mirror.isLoaded], [['getData /a'], false])
  t.deepEqual(await server.answer(parent), [])
  t.deepEqual(client.local.getChildrenSync('/a').children, ['b'])
})

test('a new connection drops the retries of the last one, and a missing znode needs none', async (t) => {
  const { server, client } = await mirrored('children')
  await server.answer(BAD_ARGUMENTS)
  await server.answer(THROTTLED_OP)
  await server.disconnect()
  t.deepEqual(await server.answer(0), [LISTING])
  await server.answer(BAD_ARGUMENTS)
  await server.answer(NO_NODE)
  t.deepEqual([await server.requests(250), client.local.existsSync('/a')], [[], null])
})

test('a round has 64 requests in flight, each with 15 reads', async (t) => {
  const { server } = await mirrored('subtree')
  const requests = await server.answer(listing(Array.from({ length: 961 }, (_, at) => `${at}`)))
  t.deepEqual([requests.length, requests[63]?.split(',').length], [64, 15])
  t.deepEqual(await server.answer(0), ['[getData /a/960]'])
})

test('a parent is listed again only if its events do not explain its stat', async (t) => {
  const last = (numChildren: number) => (2 * ZOOKEEPER_SEQUENCE_LAST - numChildren) | 0
  for (const [before, cversion, numChildren, isListed] of [
    [1, 2, 2, false],
    [1, 4, 2, true],
    [last(1), last(2), 2, false],
    [last(1), last(3), 3, true],
  ] as const) {
    const { server } = await mirrored('children')
    await server.answer(listing(['b'], { cversion: before }))
    t.deepEqual(await server.answer('NodeCreated /a/c'), ['[getData /a]'])
    const requests = await server.answer({ results: [znode({ cversion, numChildren })] })
    t.is(requests.includes(LISTING), isListed)
  }
})

test('a child that was deleted and created again before a round has both events', async (t) => {
  const { server, events } = await mirrored('children')
  await server.answer(listing(['b'], { cversion: 1 }))
  await server.answer('NodeDeleted /a/b', 'NodeCreated /a/b', 'DataWatchRemoved /a/b')
  await server.answer({ results: [znode({ cversion: 3, numChildren: 1 })] })
  t.deepEqual(events, ['NodeDeleted /a/b', 'NodeCreated /a/b'])
})

test('the known children of a znode that has become hidden are still read after a reconnection', async (t) => {
  const { server } = await mirrored('subtree')
  await server.answer(listing(['b']))
  await server.answer(0)
  await server.disconnect()
  await server.answer(0)
  t.deepEqual(await server.answer({ failsAt: 1, err: NO_AUTH }), ['[getData /a/b]'])
})

test('the names of a znode are kept only while a mirror needs them', async (t) => {
  const { server, client, mirror } = await mirrored('subtree')
  await server.answer(listing(['b']))
  await server.answer(0)
  const [names] = [client.mirror('/a', 'children'), client.mirror('/a', 'znode')]
  mirror.release()
  t.deepEqual(client.local.getChildrenSync('/a').children, ['b'])
  t.throws(() => client.local.existsSync('/a/b'), { code: 'UNIMPLEMENTED' })
  names.release()
  t.throws(() => client.local.getChildrenSync('/a'), { code: 'UNIMPLEMENTED' })
  client.mirror('/a', 'children')
  t.throws(() => client.local.getChildrenSync('/a'), { code: 'CONNECTION_LOSS' })
})

test("an answer holds for a round's first moment only if its znode has not changed since", (t) => {
  const { areas, tree, pending } = following('/a', 'subtree')
  const gone = { kind: 'error', err: NO_NODE }
  const found: Record<string, object> = {
    '/a': znode({ mzxid: 10, pzxid: 10 }),
    '/a/set': znode({ mzxid: 11 }),
    '/a/parent': znode({ pzxid: 11 }),
    '/a/listed': gone,
    '/a/known': gone,
    '/a/unknown': gone,
  }
  tree.znodes.set('/a/known', statWith() as never)
  const answers: (() => void)[] = []
  let zxid = 10
  const send = (request: { operations: Area[] }, receiver: (reply: object) => void) => {
    const results = request.operations.map(({ path }) => found[path])
    if (results[0] === found['/a']) results[0] = { kind: 'getChildren', children: ['listed'] }
    answers.push(() => receiver({ zxid: zxid++, body: { kind: 'multiRead', results } }))
  }
  const round = new Round({ send, areas, tree, pending, onDone: () => undefined } as never)
  round.list('/a')
  for (const path of ['/a/set', '/a/parent', '/a/known', '/a/unknown']) round.read(path)
  round.proceed()
  for (const answer of answers) answer()
  t.deepEqual(
    Object.keys(found).filter((path) => round.isAsAtFirst(path)),
    ['/a', '/a/unknown'],
  )
})

/** Returns a function that runs a round which reads these paths, while one of them changes. */
function busy(dataLength = 0) {
  const { areas, area } = following('/a', 'atomicSubtree')
  const consistency = new Consistency(areas)
  consistency.add(area)
  return (paths: string[], isBetweenTxns = false, ahead: string[] = []) => {
    let together: readonly string[] = []
    const readTogether = (all: string[]) => (together = all)
    const round = { found: new Map(paths.map((path) => [path, 0])), ahead, readTogether } as never
    const pending = new PendingChanges()
    for (const path of ['/elsewhere', paths[0]!]) pending.mark(path, SELF)
    consistency.onBegin(round, { get: () => statWith({ dataLength }) } as never, pending)
    consistency.onDone(round, pending, isBetweenTxns, () => false)
    return { together, isExact: consistency.isExact(area) }
  }
}

test('every second round without a consistent snapshot reads the busy znodes at once', (t) => {
  const round = busy()
  const rounds = [['/a/1', '/a/2'], ['/a/1'], ['/a/3'], ['/a/4']].map((paths) => round(paths))
  t.deepEqual(
    rounds.map(({ together }) => together.join()),
    ['', '', '/a/3,/a/1,/a/2', ''],
  )
  t.like(
    [round(['/a/1'], true, ['/a/1']), round(['/a/1'], true)],
    [{ isExact: false }, { isExact: true }],
  )
})

test('that atomic read has at most 1,000 znodes, 256 KiB of paths and 8 MiB of data', (t) => {
  for (const [length, pathBytes, dataLength, expected] of [
    [1002, 8, 0, 1000],
    [65, 4096, 0, 64],
    [9, 8, 2 ** 20, 8],
  ] as const) {
    const round = busy(dataLength)
    const paths = Array.from({ length }, (_, at) => `/a/${at}`.padEnd(pathBytes, '-'))
    const [, , { together }] = [
      round(paths),
      round(paths),
      round(['/a/new'.padEnd(pathBytes, '-')]),
    ]
    t.deepEqual([together.length, together[1]], [expected, paths.at(-1)])
  }
})

test('a child whose parent is missing in the copy stays out, and both are read again', (t) => {
  const { areas, tree, pending } = following('/a', 'subtree')
  const found = new Map([['/a/b', { ...statWith(), data: undefined, names: undefined }]])
  t.deepEqual(new Update(tree, areas, found, pending).apply(new Map()), [])
  t.deepEqual([tree.znodes.size, [...pending.unread.keys()]], [0, ['/a', '/a/b']])
})

test('a znode keeps its stat object until a field of it changes', (t) => {
  for (const field of ['none', 'mzxid', 'pzxid', 'cversion', 'aversion', 'numChildren']) {
    const { areas, tree, pending } = following('/a', 'znode')
    const [before, after] = [{}, field === 'none' ? {} : { [field]: 1 }].map((fields) => {
      const found = new Map([['/a', { ...statWith(fields), data: undefined, names: undefined }]])
      const update = new Update(tree, areas, found, pending)
      update.apply(new Map())
      return { stat: tree.get('/a')?.stat, parents: update.parents.length }
    })
    t.is(before!.stat === after!.stat, field === 'none', field)
    t.is(after!.parents, Number(field === 'pzxid' || field === 'cversion'), field)
  }
})

test('an area that is deleted before the answer gives up only a watch that it has got', (t) => {
  for (const err of [0, THROTTLED_OP]) {
    const answers: ((err: number) => void)[] = []
    const removed: string[] = []
    const watches = new AreaWatches(new VirtualClock(), () => undefined)
    watches.attach({
      add: (_path, _mode, done) => void answers.push(done),
      remove: (path) => void removed.push(path),
    })
    const [first, second] = [new Area('/a', 'znode'), new Area('/a', 'znode')]
    watches.add(first)
    watches.delete(first)
    watches.add(second)
    answers[0]!(err)
    answers[1]!(0)
    t.deepEqual([removed.splice(0), watches.refused.size], [err === 0 ? ['/a'] : [], 0])
    watches.delete(second)
    t.deepEqual(removed, ['/a'])
  }
})

test('an area counts as refused until the server has accepted each of its watches', (t) => {
  const clock = new VirtualClock()
  const answers: ((err: number) => void)[] = []
  const watches = new AreaWatches(clock, () => undefined)
  watches.attach({ add: (_path, _mode, done) => void answers.push(done), remove: () => t.fail() })
  watches.add(new Area('/a', 'children'))
  answers.shift()!(THROTTLED_OP)
  for (const [errs, refused] of [
    [[0, THROTTLED_OP], 1],
    [[0], 0],
  ] as const) {
    clock.advance(1000)
    for (const err of errs) answers.shift()!(err)
    watches.onBegin()
    t.is(watches.refused.size, refused)
  }
})

test('the retries of refused watches end with the last refused area', (t) => {
  const clock = new VirtualClock()
  const watches = new AreaWatches(clock, () => undefined)
  const areas = [new Area('/a', 'znode'), new Area('/b', 'znode')]
  for (const area of areas) watches.add(area)
  watches.attach({ add: (_path, _mode, done) => done(THROTTLED_OP), remove: () => t.fail() })
  t.deepEqual(
    areas.map((area) => (watches.delete(area), clock.timers)),
    [1, 0],
  )
  watches.add(areas[0]!)
  t.is(clock.timers, 1)
})
