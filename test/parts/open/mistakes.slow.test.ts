// A likely mistake gets one warning, and a correct program gets none.
import test from 'ava'
import { readdirSync, readFileSync } from 'node:fs'
import { warnIfUnexpanded } from '../../../lib/app/api/unexpanded-path.js'
import { open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { start } from '../../../lib/open/start.js'
import { checkVariableNames } from '../../../lib/open/unknown-variables.js'
import { Lock, Locks, ReadWriteLock, Semaphore, SimpleLock } from '../../../lib/recipes/index.js'
import { rootPath, warningsLike } from '../../support.js'
import { inBoth, services } from './support.js'

const idle = (): void => undefined
/** A process warns of each name only once, so each kind of session has its own. */
const nameFor = ({ zk }: Shared): string => (zk.hasWholeTree ? 'replica' : 'client')
const pathsIn = (warnings: string[]): string[] =>
  warnings.map((text) => /\/[^\s,]+/.exec(text)![0]).sort()

test.serial('a mistyped variable is refused, and its value is not shown', async (t) => {
  const { zk } = await services(t, 'replicas')
  await t.throwsAsync(start({ session: zk }, { VIVARIUM_CONECT: 'hidden' }), {
    code: 'BAD_ARGUMENTS',
    message: /^(?!.*hidden)unknown variable VIVARIUM_CONECT: expected .* CONNECT,/,
  })
})

test.serial('the variables of the library and of Kubernetes are accepted', (t) => {
  const own = readdirSync(rootPath('lib'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .flatMap(
      (file) => readFileSync(rootPath(`lib/${file}`), 'utf8').match(/\w*VIVARIUM_\w+/g) ?? [],
    )
    // Only the primaries of earlier releases set this, and they are refused.
    .filter((name) => name !== 'VIVARIUM_DRAIN_MS')
  const values = {
    ...Object.fromEntries(own.map((name) => [name, '1'])),
    VIVARIUM_SERVICE_HOST: '10.0.0.1',
    VIVARIUM_SERVICE_PORT_HTTP: '80',
    VIVARIUM_PORT: 'tcp://10.0.0.1:80',
    VIVARIUM_PORT_80_TCP: 'tcp://10.0.0.1:80',
    VIVARIUM_SHOP_SERVICE_HOST: '10.0.0.1',
    VIVARIUM_DNS_PORT: 'udp://10.0.0.1:53',
    VIVARIUM_SHOP_PORT: 'tcp://10.0.0.1:80',
    VIVARIUM_PORT_80_TCP_ADDR: '10.0.0.1',
    VIVARIUM_EMPTY: '',
    VIVARIUM_UNSET: undefined,
    MY_VIVARIUM_DIR: '/a',
    REVIVARIUM_DIR: '/a',
    VIVACOM_TOKEN: 'a',
    VIVENDUM_URL: 'a',
  }
  t.notThrows(() => checkVariableNames(values))
})

test.serial('only a path that a shell would have expanded gets a warning', async (t) => {
  const warnings = warningsLike(t, /only a shell/)
  const wrong = ['~/a', '~ann/a', '/app/~/a', '$HOME/a', '${HOME}']
  for (const path of [...wrong, '~/b', 'a~/b', '/a/~b', 'a$B']) warnIfUnexpanded(path)
  t.deepEqual(
    (await warnings()).map((text) => / in (.*?),/.exec(text)?.[1]),
    wrong,
  )
})

test.serial('a file URL in place of a path gets a warning', async (t) => {
  const warnings = warningsLike(t, /only fileURLToPath/)
  const wrong = ['file:///srv/data', '/app/file:/srv/data']
  for (const path of [...wrong, 'profile:/a', 'file/a', 'file:a']) warnIfUnexpanded(path)
  t.deepEqual(
    (await warnings()).map((text) => / in (.*?),/.exec(text)?.[1]),
    wrong,
  )
})

test.serial(
  'credentials that begin with their scheme get a warning without the password',
  async (t) => {
    const { zk } = await services(t, 'replicas')
    const warnings = warningsLike(t, /a user named 'digest'/)
    for (const auth of ['digest:hidden', 'ann:digest:hid:den']) await zk.addAuth('digest', auth)
    t.deepEqual(await warnings(), [])
    for (const auth of ['digest:ann:hidden', 'digest:joe:hidden']) await zk.addAuth('digest', auth)
    t.is((await warnings()).length, 1)
    t.notRegex((await warnings()).join(), /hidden/)
  },
)

inBoth(test, 'a second job with one name throws', async (t, { world, one, two, expire }) => {
  const starts = [
    (shared: Shared) => shared.schedule('a', '0 8 * * *', idle),
    (shared: Shared) => shared.singleton('a', idle),
    (shared: Shared) => shared.shards('a', 2, idle),
  ]
  const first = starts.map((startJob) => startJob(one))
  for (const startJob of starts) startJob(two)
  await world.advance(1000)
  for (const job of first) void job.stop()
  for (const startJob of starts) startJob(one)
  await expire(one)
  for (const startJob of starts)
    t.throws(() => startJob(one), { code: 'BAD_ARGUMENTS', message: /has already started/ })
})

test('sessions of one process may repeat a job, but only with the same code and times', async (t) => {
  const { zk } = await services(t, 'replicas')
  const openAgain = async (): Promise<Shared> =>
    open({ session: await zk.replica.openSession(), onError: idle })
  const [first, second] = [await openAgain(), await openAgain()]
  for (const shared of [first, second]) shared.schedule('same', '0 8 * * *', idle)
  first.schedule('other', '0 8 * * *', idle)
  t.throws(() => second.schedule('other', '0 20 * * *', idle), { code: 'BAD_ARGUMENTS' })
  for (const startJob of [
    (shared: Shared, job: () => unknown) => shared.schedule('code', '0 8 * * *', job),
    (shared: Shared, job: () => unknown) => shared.singleton('code', job),
    (shared: Shared, job: () => unknown) => shared.shards('code', 1, job),
  ]) {
    startJob(first, () => 'carts')
    t.throws(() => startJob(second, () => 'files'), { code: 'BAD_ARGUMENTS' })
    t.notThrows(() => startJob(second, () => 'carts'))
  }
  await first.drain()
  t.notThrows(() => second.schedule('other', '0 20 * * *', idle))
})

inBoth(
  test.serial,
  'each kind of lock that waits for itself gets one warning',
  async (t, { world, one }) => {
    const warnings = warningsLike(t, /itself holds/)
    const [{ zk }, name] = [one, nameFor(one)]
    const held = await new Lock(zk, `/handle/${name}`).acquire()
    void new Lock(held.session, `/handle/${name}`).acquire()
    void one.lock(name, () => Promise.allSettled([one.lock(name, idle), one.lock(name, idle)]))
    const semaphore = new Semaphore(zk, `/permits/${name}`, 2)
    const simple = new SimpleLock(zk, `/simple/${name}`)
    const { read, write } = new ReadWriteLock(zk, `/upgrade/${name}`)
    for (const lock of [semaphore, semaphore, simple, read]) await lock.acquire()
    for (const lock of [semaphore, simple, write]) void lock.acquire()
    const locks = new Locks(zk, '/web')
    locks.request(name, () => locks.request(name, idle)).catch(idle)
    await world.advance(65_000)
    const kinds = ['handle', 'locks', 'permits', 'simple', 'upgrade', 'web']
    t.deepEqual(
      pathsIn(await warnings()),
      kinds.map((kind) => `/${kind}/${name}`),
    )
  },
)

inBoth(
  test.serial,
  'a long wait for other holders gets no warning',
  async (t, { world, one, two }) => {
    const warnings = warningsLike(t, /itself holds/)
    await new Lock(two.zk, '/foreign').acquire()
    void new Lock(one.zk, '/foreign').acquire()
    for (const { zk } of [one, two]) await new Semaphore(zk, '/pool', 2).acquire()
    void new Semaphore(one.zk, '/pool', 2).acquire()
    const busy = new Semaphore(one.zk, '/busy', 2)
    const [, first] = [await busy.acquire(), await busy.acquire()]
    void busy.acquire()
    void busy.acquire()
    await world.advance(50_000)
    await first.release()
    await world.advance(70_000)
    t.deepEqual(await warnings(), [])
  },
)
