/**
 * Each public callback runs in the `AsyncLocalStorage` context of its caller
 * (docs/reference/api.md#async-context-asynclocalstorage).
 *
 * Two tenants pass their callbacks to one session, which a third context has opened. Unrelated code
 * then causes the calls.
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { AsyncLocalStorage } from 'node:async_hooks'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type * as Recipes from '../../lib/recipes/index.js'
import { pause } from '../support.js'
import { EXEMPT, REAL_ROWS, TENANTS, VIRTUAL_ROWS } from './context-rows.js'
import type { Row } from './context-rows.js'
import { load, realScene, tenant, virtualScene } from './context-scene.js'
import type { Kind, Scene } from './context-scene.js'
import { declarations } from './declared.js'

// Clients that are cut off warn of it.
process.removeAllListeners('warning')

const KINDS = ['replica', 'client'] as const
/** A row that has not seen its calls after so many waits has failed. */
const WAITS_MAX = 600
/**
 * The interfaces that a program implements. Their methods are callbacks, although they are not
 * written with an arrow.
 */
const IMPLEMENTED = ['Archive', 'SessionOpener']

/** The declarations that take a function, directly or through a type alias. */
function callbacks(): string[] {
  const all = declarations()
  const isAlias = ({ text }: { text: string }) => text.startsWith('type ')
  const types = ['Archive']
  const mentionsOne = ({ text }: { text: string }) =>
    new RegExp(`=>|\\b(listener|validate)\\??:|^\\(|\\b(Function|${types.join('|')})\\b`).test(text)
  for (let count = 0; count < types.length;) {
    count = types.length
    for (const one of all.filter(isAlias))
      if (!types.includes(one.name) && !one.text.includes(' infer ') && mentionsOne(one))
        types.push(one.name)
  }
  return all
    .filter((one) => !isAlias(one) && (mentionsOne(one) || IMPLEMENTED.includes(one.owner ?? '')))
    .map(({ name }) => name.replace('StandardSchema.readonly', 'StandardSchema.validate'))
}

test.serial(
  'each public callback has a row or an exemption, and each of those has a callback',
  (t) => {
    const lists = [...VIRTUAL_ROWS, ...REAL_ROWS].map(({ of }) => of).concat(Object.keys(EXEMPT))
    const covered = new Set(lists.flatMap((list) => list.replaceAll(/:\S+/g, '').split(' ')))
    const declared = callbacks()
    t.deepEqual(
      declared.filter((name) => !covered.has(name)),
      [],
      'these need a row',
    )
    t.deepEqual(
      [...covered].filter((name) => !declared.includes(name)),
      [],
      'these are no callbacks',
    )
  },
)

async function check<S extends Scene>(t: ExecutionContext, row: Row<S>, scene: S): Promise<void> {
  const seen = new Map<string, { own: string; found: (string | undefined)[] }>()
  const errors: string[] = []
  let running = 0
  const start = (name: string, run: () => unknown): void => {
    running += 1
    void tenant
      .run(name, async () => run())
      .catch((error: unknown) => errors.push(String(error)))
      .then(() => (running -= 1))
  }
  for (const own of TENANTS) {
    const sees = row.of.split(' ').map((callback) => {
      const found: (string | undefined)[] = []
      seen.set(`${callback} of ${own}`, { own, found })
      return () => void found.push(tenant.getStore())
    })
    start(own, () => row.give(scene, own, ...sees))
  }
  await scene.pass(1000)
  start('stranger', () => row.provoke?.(scene))
  const missing = () => [...seen].filter(([, { found }]) => found.length < (row.calls ?? 1))
  const isDone = () => running === 0 && missing().length === 0
  for (let waits = 0; waits < WAITS_MAX && !isDone(); waits++) await scene.pass(500)
  const wrong = [...seen].flatMap(([what, { own, found }]) =>
    [...new Set(found)].filter((one) => one !== own).map((one) => `${what} ran as ${one}`),
  )
  const rare = missing().map(([what, { found }]) => `${what} had only ${found.length} calls`)
  t.deepEqual([...wrong, ...rare, ...errors], [])
}

function define<S extends Scene>(
  rows: readonly Row<S>[],
  sceneOf: (t: ExecutionContext, kind: Kind) => Promise<S>,
): void {
  for (const row of rows)
    for (const kind of row.only === undefined ? KINDS : [row.only])
      test.serial(`the caller's context reaches ${row.of} (${kind})`, async (t) =>
        check(t, row, await tenant.run('opener', () => sceneOf(t, kind))),
      )
}

define(VIRTUAL_ROWS, virtualScene)
define(REAL_ROWS, realScene)

for (const kind of KINDS) {
  test.serial(`a signal reports a loss in the context of its owner (${kind})`, async (t) => {
    const recipes: typeof Recipes = await load('lib/recipes/index')
    const { zk, expire } = await virtualScene(t, kind)
    const queue = new recipes.Queue(zk, '/queue')
    const signals = {
      lock: async () => (await new recipes.Lock(zk, '/lock').acquire()).lost,
      writer: async () => (await new recipes.ReadWriteLock(zk, '/rw').write.acquire()).lost,
      leader: async () => (await new recipes.LeaderElection(zk, '/leader').campaign()).signal,
      member: async () => (await new recipes.GroupMembership(zk, '/group').join(1)).lost,
      item: async () => (await queue.put('x').then(() => queue.takeLocked())).signal,
    }
    const found: unknown[] = []
    for (const [index, [name, signalOf]] of Object.entries(signals).entries()) {
      const signal = await tenant.run(name, signalOf)
      tenant.run('reader', () =>
        signal.addEventListener('abort', () => (found[index] = tenant.getStore())),
      )
    }
    await tenant.run('stranger', expire)
    t.deepEqual(found, Object.keys(signals))
  })

  test.serial(`a store that a job enters does not reach the next job (${kind})`, async (t) => {
    const { shared, world } = await virtualScene(t, kind)
    const found: unknown[] = []
    const job = () => [found.push(tenant.getStore()), tenant.enterWith('entered')]
    tenant.run('ann', () => shared.queue('one').work(job))
    await tenant.run('ann', () => shared.zk.addWatch('/a', 'persistent', job))
    await Promise.all([shared.queue('one').put(1), shared.queue('one').put(2)])
    await shared.zk.create('/a').then(() => shared.zk.delete('/a'))
    await world.until(() => found.length === 4)
    t.deepEqual(found, ['ann', 'ann', 'ann', 'ann'])
  })

  test.serial(`a context is not kept after its listener or watch has gone (${kind})`, async (t) => {
    const { zk, pass } = await virtualScene(t, kind)
    const storage = new AsyncLocalStorage<object>()
    t.teardown(() => storage.disable())
    const listener = () => undefined
    const inNewContext = (run: () => unknown) =>
      storage.run({}, async () => (await run(), new WeakRef(storage.getStore()!)))
    // The listener keeps this watch, and so its watcher.
    const kept = await inNewContext(() => zk.addWatch('/kept', 'persistent', listener))
    const gone = [
      await inNewContext(() => zk.on('lapse', listener)),
      await inNewContext(() => zk.exists('/fired', { watch: listener })),
      await inNewContext(() => zk.addWatch('/removed', 'persistentRecursive', listener)),
    ]
    zk.off('lapse', listener)
    await Promise.all([zk.create('/fired'), zk.removeWatches('/removed', listener)])
    await pass(30_000)
    await pause(0)
    setFlagsFromString('--expose-gc')
    runInNewContext('gc')()
    t.deepEqual(
      [kept, ...gone].map((store) => store.deref()),
      [{}, undefined, undefined, undefined],
    )
  })
}
