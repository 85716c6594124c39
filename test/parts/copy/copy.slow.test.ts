// The copy of a client, on a real link to a real gateway, under virtual time.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { acl, op, PERMS } from '../../../lib/index.js'
import type { Op, Session } from '../../../lib/index.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { Gateways } from '../../simulation/clients/gateways.js'
import { IS_THOROUGH } from '../../thorough.js'
import { Copier } from './copier.js'
import { checkCopy } from './property.js'

const SECRET = [...acl.digest('owner', 'secret'), ...acl.world(PERMS.ALL & ~PERMS.READ)]

interface Scene {
  readonly world: Ensemble
  readonly session: Session
  readonly copier: Copier
}

async function scene(t: ExecutionContext): Promise<Scene> {
  const world = await ensemble({ seed: 1, size: 1 })
  t.teardown(() => world.close())
  const session = await world.join(1)
  await session.create('/t')
  return { world, session, copier: new Copier(new Gateways(world)) }
}

function creates(count: number, stem = '/t/'): Op[] {
  return Array.from({ length: count }, (_, index) => op.create(`${stem}${index}`, '0'))
}

test('the copy shows only real states, reports each difference, and leaves nothing behind', async (t) => {
  for (let seed = 1; seed <= (IS_THOROUGH ? 40 : 1); seed++)
    t.true((await checkCopy(seed, 300)) > 0)
})

const STREAMS: Readonly<Record<string, (step: number) => Op[]>> = {
  'new znodes and one busy znode': (step) => [op.create(`/t/new-${step}`), op.setData('/t/0', 'x')],
  'many znodes in turn': (step) =>
    [step % 40, (step * 7) % 40, (step * step) % 37].map((name) => op.setData(`/t/${name}`, 'x')),
}

for (const [name, operations] of Object.entries(STREAMS)) {
  test(`steady writes to ${name} keep no caller waiting and no subtree from a moment`, async (t) => {
    const { world, session, copier } = await scene(t)
    await session.multi(creates(40))
    const moments = new Set<number>()
    const mirror = copier.copy.mirror('/t', 'atomicSubtree', {
      onEvent: ({ zxid }) => mirror.isExact && moments.add(zxid),
    })
    await copier.current()
    copier.machine.delayMs = { up: 4, down: 4 }
    let answers = 0
    const ask = (): void => copier.sync((zxid) => zxid !== undefined && (answers += 1) && ask())
    ask()
    for (let step = 0; step < 300; step++) {
      void session.multi(operations(step))
      await world.advance(1)
    }
    t.true(answers >= 6, `${answers} answers`)
    t.true(moments.size >= 4, `${moments.size} moments`)
    await session.sync()
  })
}

test('a large folder is listed once, and a change costs the same few reads', async (t) => {
  const { session, copier } = await scene(t)
  const { copy, requests } = copier
  await session.multi(creates(1000))
  copy.mirror('/t', 'children')
  await copier.current()
  t.is(requests.splice(0).length, 1)
  for (let index = 0; index < 20; index++) {
    await session.multi([
      op.delete(`/t/${index}`),
      op.create(`/t/new-${index}`),
      op.setData('/t/999', 'x'),
    ])
    await copier.current()
  }
  const reads = requests.flatMap((request) =>
    request.kind === 'multiRead' ? request.operations : [],
  )
  t.deepEqual(new Set(reads.map(({ kind, path }) => `${kind} ${path}`)), new Set(['getData /t']))
  t.deepEqual(copy.tree.children('/t', '/t'), session.getChildrenSync('/t'))
  t.is(copy.tree.znodes.size, 1)
})

test('a read says whether its znode is being loaded or not copied at all', async (t) => {
  const { session, copier } = await scene(t)
  const { tree } = copier.copy
  await session.create('/t/child')
  copier.copy.mirror('/t', 'children')
  t.throws(() => tree.find('/t', '/t'), { code: 'CONNECTION_LOSS' })
  await copier.current()
  t.is(tree.find('/t/other', ''), undefined)
  for (const path of ['/', '/t/child', '/t/child/below'])
    t.throws(() => tree.find(path, path), { code: 'UNIMPLEMENTED' })
})

test('a hidden znode is listed but not readable, until the session has the identity', async (t) => {
  const { session, copier } = await scene(t)
  const { copy } = copier
  const names = copy.mirror('/t', 'children')
  await copier.current()
  await session.create('/t/secret', 'x', { acl: SECRET })
  await session.create('/t/secret/open', 'y')
  await copier.current()
  t.deepEqual(copy.tree.children('/t', '/t').children, ['secret'])

  const events: string[] = []
  copy.mirror('/t', 'subtree', { onEvent: ({ type, path }) => events.push(`${type} ${path}`) })
  names.release()
  await copier.current()
  for (const path of ['/t/secret', '/t/secret/open'])
    t.throws(() => copy.tree.find(path, path), { code: 'NO_AUTH' })

  await copier.link.addAuth({ scheme: 'digest', auth: Buffer.from('owner:secret') })
  copy.invalidateAll()
  await copier.current()
  t.deepEqual(events, ['NodeDataChanged /t/secret', 'NodeCreated /t/secret/open'])
})

test('without a watch the copy still catches up, and it asks for the watch again', async (t) => {
  const { world, session, copier } = await scene(t)
  const version = (): number | undefined => copier.copy.tree.get('/t')?.stat.version
  copier.refuses.watches = true
  copier.copy.mirror('/t', 'znode')
  await copier.current()
  await session.setData('/t', 'x')
  await copier.current()
  t.is(version(), 1)
  copier.refuses.watches = false
  await session.setData('/t', 'x')
  await world.until(() => version() === 2)
  t.is(copier.watches, 1)
})

test('a read that the server refuses is repeated', async (t) => {
  const { world, copier } = await scene(t)
  copier.refuses.read = () => true
  const mirror = copier.copy.mirror('/t', 'subtree')
  await world.advance(600)
  t.false(mirror.isLoaded)
  copier.refuses = {}
  await copier.current()
  t.truthy(copier.copy.tree.get('/t'))
})
