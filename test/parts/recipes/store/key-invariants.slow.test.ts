// The assertions of the key table: each one fires, stored data cannot make one fire, and a broken
// one only fails calls.
import test from 'ava'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { InvariantError } from '../../../../lib/core/base/assert.js'
import { Random } from '../../../../lib/core/base/random.js'
import { open } from '../../../../lib/index.js'
import { RateLimiter, Store } from '../../../../lib/recipes/index.js'
import { KeyTable } from '../../../../lib/recipes/store/key-table.js'
import { decodeCommands, encodeCommands } from '../../../../lib/recipes/store/key-commands.js'
import type { Command } from '../../../../lib/recipes/store/key-commands.js'
import { SharedKeys } from '../../../../lib/recipes/store/shared-keys.js'
import { simulated } from '../../client/simulated.js'
import { codeOf } from '../support.js'

const set = (key: string, ttlMs = 0, keyLimit = 0): Command =>
  decodeCommands([['set', key, 1, ttlMs, keyLimit, 0]])[0]!
const CLEAR: Command = { kind: 'clear', key: '' }

/**
 * Each damages a table in which `a` expires at 10, `b` at 20, and `c` never. The commands then run
 * at the time 15.
 */
const DAMAGES: [message: RegExp, damage: (table: KeyTable) => unknown, ...commands: Command[]][] = [
  [/bytes of a table/, (table) => (table.bytes -= 50)],
  [/heap of a table/, (table) => (table.heapBytes -= 300)],
  [/empty table/, (table) => (table.bytes += 1), CLEAR],
  [/more expiries than keys/, ({ rows }) => rows.delete('b'), CLEAR],
  [/no expired key/, ({ rows }) => rows.delete('a')],
  [/know its index/, ({ rows }) => (rows.get('a')!.slot = 1)],
  [
    /lead to its expiry/,
    (table) => [table.apply([], 15, 'v'), (table.rows.get('b')!.slot = 5)],
    set('b', 9),
  ],
  [/after its expiry/, ({ rows }) => (rows.get('a')!.expiresAt = 5)],
  [/exactly if it expires/, ({ rows }) => (rows.get('c')!.expiresAt = 99), set('c')],
  [/must not have passed/, ({ rows }) => (rows.keys = () => new Map().keys()), set('d', 0, -1)],
  [/evicted last/, ({ rows }) => (rows.keys = () => new Set('d').keys()), set('d', 0, -1)],
  [
    /applied in part/,
    (table) => {
      try {
        table.apply([{ kind: 'unknown' } as never], 0, 'v')
      } catch {}
    },
  ],
]

test('each kind of damage to a table breaks an assertion', (t) => {
  for (const [message, damage, ...commands] of DAMAGES) {
    const table = new KeyTable()
    table.apply([set('a', 10), set('b', 20), set('c')], 0, 'v')
    damage(table)
    t.throws(() => table.apply(commands, 15, 'w'), { instanceOf: InvariantError, message })
  }
})

test('no stored command or row breaks an assertion, whatever its fields hold', (t) => {
  const odd = [null, undefined, true, '', '7', '10', 'x', -1, -0.5, 0.1, 1e308, Infinity, -Infinity]
  const objects = [[], [5], [90, 1], ['x', null], {}, { length: -99 }, { length: 0.1 }]
  const kinds = ['set', 'set', 'replace', 'add', 'touch', 'delete', 'take', 'refund', 'clear']
  let applied = 0
  for (let seed = 0; seed < 1500; seed++) {
    const random = new Random(seed)
    const table = new KeyTable()
    const pick = <T>(items: readonly T[]): T => items[random.integer(items.length)]!
    const field = (usual: unknown): never =>
      (random.integer(4 + (seed % 40)) > 0
        ? usual
        : structuredClone(pick([...odd, ...objects]))) as never
    const key = (): never => field(`k${random.integer(12)}`)
    const command = (): Command =>
      decodeCommands([
        [
          pick(kinds),
          [key()],
          [field(1)],
          field(random.integer(60)),
          field(pick([0, -4, 6])),
          field(0),
        ] as never,
      ])[0]!
    try {
      for (let row = 0; row < 5; row++)
        table.load(key(), field('v'), field(random.integer(200)), 'v')
      for (let step = 0; step < 30; step++, applied++) {
        table.keepsRows = random.integer(4) === 0
        table.apply([command(), command(), command()], 5 * step - random.integer(9), `v${step}`)
        table.expiredAt(table.time + random.integer(30))
      }
    } catch (error) {
      // Any other error makes the calls fail with BAD_DATA.
      if (error instanceof InvariantError) t.fail(`seed ${seed}: ${error.message}`)
    }
  }
  t.true(applied > 20_000, String(applied))
})

test('batches whose names were written by hand break no assertion of their order', async (t) => {
  const { other: session } = await simulated(t)
  await session.create('/s')
  for (const [at, digits] of ['0000000007', '00000000007', '000000000005'].entries()) {
    const batch = { format: 1, session: 0, seen: 'x', commands: encodeCommands([set(`k${at}`)]) }
    await session.create(`/s/store-batch-${digits}`, JSON.stringify(batch))
  }
  t.is(new Store(session, '/s').size, 3)
})

// AVA fails on an unhandled rejection or an uncaught exception.
for (const kind of ['replica', 'client'] as const) {
  test(`a broken invariant at a ${kind} fails the calls of one store, and nothing else`, async (t) => {
    const { world, client, other } = await simulated(t)
    const session: Coordinator = kind === 'client' ? client : other
    const store = new Store<number>(session, '/s').on('change', () => undefined)
    await store.set('a', 1)
    SharedKeys.of(session, '/s', 'store').copy.table.bytes = -1000
    const dropCalls = (): void => {
      for (const options of [{}, { timeout: 9000 }]) {
        void store.set('b', 2, options)
        void store.update('c', () => 3, options)
        void store.ready(options)
      }
    }
    const written = store.set('d', 4)
    dropCalls()
    t.is(await codeOf(written), 'OUTCOME_UNKNOWN')
    dropCalls()
    store.close()
    await world.advance(60_000)
    const error = t.throws(() => store.get('a'), { code: 'REPLICA_FAILED', message: /bytes of a/ })
    t.true(error.cause instanceof InvariantError)
    for (const call of [
      store.set('e', 5),
      store.ready(),
      store.update('e', () => 5),
      store.clear(),
    ])
      t.is(await codeOf(call), 'REPLICA_FAILED')
    t.true(await new Store(session, '/other').set('a', 1))
    const elsewhere = await new Store(kind === 'client' ? other : client, '/s').ready()
    t.deepEqual([elsewhere.get('a'), elsewhere.get('d'), elsewhere.get('e')], [1, 4, undefined])
  })
}

test('an invariant that a timer or another process’s write breaks fails only later calls', async (t) => {
  const { world, client, other } = await simulated(t, { resume: true })
  const session = await other.replica.openSession({ resume: true })
  const store = (await open({ session })).store('s')
  const limiter = new RateLimiter(session, '/l', { limit: 5, interval: 90_000 })
  await Promise.all([store.set('a', 1, { ttl: 2000 }), limiter.consume('a')])
  SharedKeys.of(session, store.path, 'store').copy.table.rows.get('a')!.slot = 3
  SharedKeys.of(session, '/l', 'limits').copy.table.heapBytes = -1000
  await new RateLimiter(client, '/l', { limit: 5, interval: 90_000 }).consume('b')
  await world.advance(4000)
  const calls = (): Promise<unknown>[] => [
    store.get('a'),
    store.set('a', 1),
    store.update('a', () => 1),
    limiter.consume('a'),
    limiter.consume('a', 0),
  ]
  void calls()
  await world.advance(1000)
  for (const call of calls()) t.is(await codeOf(call), 'REPLICA_FAILED')
})
