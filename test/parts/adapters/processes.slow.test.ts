/** Each adapter with its real library in two processes, of which one is killed at the end. */
import { fileURLToPath } from 'node:url'
import test from 'ava'
import { io } from 'socket.io-client'
import { Child, eventually, temporaryDirectory } from '../../support.js'
import { loadShop } from './shop-load.js'

interface Worker {
  readonly child: Child
  readonly express: string
  readonly fastify: string
}

const teardowns: (() => unknown)[] = []
const scope = { teardown: (end: () => unknown): void => void teardowns.unshift(end) }
let workers: Worker[] = []

test.before(async () => {
  const dir = temporaryDirectory(scope)
  const start = async (): Promise<Worker> => {
    const child = Child.start(scope, fileURLToPath(new URL('worker.js', import.meta.url)), [dir])
    await child.said('ready', 100_000)
    const [express, fastify] = child.lines[0]!.split(',').map((port) => `http://127.0.0.1:${port}`)
    return { child, express: express!, fastify: fastify! }
  }
  // The first one leads.
  workers = [await start(), await start()]
})

test.after.always(async () => {
  for (const end of teardowns) await end()
})

const at = (round: number): Worker => workers[round % workers.length]!

async function textOf(url: string, cookie = ''): Promise<string> {
  return (await fetch(url, { headers: { cookie } })).text()
}

async function logIn({ express }: Worker, name: string): Promise<string> {
  const answer = await fetch(`${express}/login/${name}`)
  await answer.text()
  return answer.headers.getSetCookie()[0]?.split(';')[0] ?? ''
}

test.serial('a login and a logout hold for the next request at another process', async (t) => {
  for (let round = 0; round < 6; round += 1) {
    const cookie = await logIn(at(round), `user-${round}`)
    t.is(await textOf(`${at(round + 1).express}/me`, cookie), `user-${round}`)
    await textOf(`${at(round + 1).express}/logout`, cookie)
    t.is(await textOf(`${at(round).express}/me`, cookie), 'nobody')
  }
})

for (const library of ['express', 'fastify'] as const) {
  test.serial(`a limit of ${library} is exact over all processes`, async (t) => {
    const answers = await Promise.all(
      Array.from({ length: 24 }, (_, round) => fetch(`${at(round)[library]}/limited`)),
    )
    const remaining = answers
      .filter(({ ok }) => ok)
      .map(({ headers }) => headers.get('x-ratelimit-remaining') ?? '')
    t.is(remaining.sort().join(''), '0123456789')
    for (const { status, headers } of answers.filter(({ ok }) => !ok)) {
      const seconds = Number(headers.get('retry-after'))
      t.true(status === 429 && seconds > 3000 && seconds <= 3601, `${status}, ${seconds} s`)
    }
  })
}

test.serial('Keyv reads what another process has just set', async (t) => {
  for (let round = 0; round < 6; round += 1) {
    await textOf(`${at(round).express}/set/${round}`)
    t.is(await textOf(`${at(round + 1).express}/get`), String(round))
  }
})

test.serial('chat, logins, limits and keys outlast the death of the leader', async (t) => {
  const [leader, survivor] = [at(0), at(1)]
  const clients = workers.map(({ express }) => io(express, { reconnection: false }))
  t.teardown(() => clients.forEach((client) => client.close()))
  await eventually('both are connected', async () => {
    return (await textOf(`${survivor.express}/sockets`)) === '2'
  })
  const heard = clients.map((client) => new Promise((resolve) => client.once('said', resolve)))
  clients[0]?.emit('say', 'hello')
  t.deepEqual(await Promise.all(heard), ['hello', 'hello'])
  const cookie = await logIn(leader, 'ada')
  await textOf(`${leader.express}/set/last`)

  // A slow start may have caused a warning.
  const { stderr } = survivor.child
  await leader.child.kill()
  t.is(await textOf(`${survivor.express}/me`, cookie), 'ada')
  t.is(await textOf(`${survivor.express}/get`), 'last')
  t.is((await fetch(`${survivor.express}/limited`)).status, 429)
  t.is(await textOf(`${survivor.express}/sockets`), '1')
  t.is(await textOf(`${survivor.express}/servers`), '1')
  t.is(survivor.child.stderr, stderr)
})

test.serial(
  'the shop loses no login and no message, and keeps its limit, while workers are killed',
  async (t) => {
    const plan = { dir: temporaryDirectory(t), kills: 3, pauseMs: 2000, shoppers: 2, chatters: 8 }
    const { counts, faults } = await loadShop(plan)
    t.deepEqual(faults, [])
    for (const name of [
      'logins',
      'refusals',
      'cache hits',
      'deliveries',
      'killed leaders',
    ] as const)
      t.true(counts[name] > 0, name)
  },
)
