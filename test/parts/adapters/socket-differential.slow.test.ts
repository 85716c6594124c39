/**
 * Random scripts give the same results, and each client the same events, with our adapter as with
 * socket.io's own.
 */
import { fileURLToPath } from 'node:url'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { ServerOptions } from 'socket.io'
import { createAdapter } from '../../../lib/adapters/socket.io.js'
import { ensemble } from '../../virtual-time.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { Gateways } from '../../simulation/clients/gateways.js'
import { Child, temporaryDirectory } from '../../support.js'
import { IS_THOROUGH } from '../../thorough.js'
import { play, prepare, scriptOf } from './socket-script.js'
import type { Round, Script } from './socket-script.js'
import { connected, counts, dial, digestOf, listen, next } from './socket-support.js'

const SEEDS = IS_THOROUGH ? 100 : 1

interface Player {
  readonly url: string
  readonly play: (round: Round) => Promise<unknown>
}

async function playerOf(
  t: ExecutionContext,
  options: Partial<ServerOptions>,
): Promise<Player & { readonly counts: (servers: number) => Promise<void> }> {
  const { io, url } = await listen(options)
  t.teardown(() => io.close())
  prepare(io)
  return {
    url,
    play: (round) => play(io, round, options.adapter === undefined),
    counts: (servers) => counts(io, servers),
  }
}

/** Returns the results of the calls, and the events of each client. */
async function run(
  t: ExecutionContext,
  script: Script,
  players: readonly Player[],
): Promise<object> {
  const playerAt = (server: number): Player => players[server % players.length]!
  const clients = script.users.map((user) => {
    const socket = dial(t, playerAt(user.server).url + user.nsp, { user })
    const events: unknown[] = []
    socket.onAny((event: string, ...values: unknown[]) => {
      // With recovery, the last value is an offset.
      events.push([
        event,
        ...values.map((value) => (Array.isArray(value) ? digestOf(value) : typeof value)),
      ])
      const answer = values.at(-1)
      if (typeof answer === 'function') answer(user.name)
    })
    const ended = next(socket, 'disconnect').then((reason) => events.push(reason))
    return { socket, events, ended }
  })
  await Promise.all(clients.map(({ socket }) => next(socket, 'connect')))
  const results: unknown[] = []
  const { users, rounds } = script
  // These calls end the script, and leave the servers empty for the next one.
  const calls = users.map((user) => {
    const all = { to: [], except: [], isLocal: false, room: '', number: 1 }
    return { kind: 'disconnectSockets', user, ...all } as const
  })
  for (const round of [...rounds, { server: 0, calls }])
    results.push(await playerAt(round.server).play(round))
  await Promise.all(clients.map(({ ended }) => ended))
  // The results of another process have passed through JSON.
  return {
    results: JSON.parse(JSON.stringify(results)),
    events: clients.map(({ events }) => events),
  }
}

async function compare(
  t: ExecutionContext,
  firstSeed: number,
  players: readonly Player[],
  options: Partial<ServerOptions> = {},
): Promise<void> {
  const builtIn = await playerOf(t, { ...options })
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    // Each seed restarts AVA's timer against a hang.
    t.timeout(120_000)
    const script = scriptOf(seed, players.length)
    t.deepEqual(await run(t, script, players), await run(t, script, [builtIn]), `seed ${seed}`)
  }
}

const SETUPS = [
  { name: 'one server behaves', servers: 1, options: {} },
  { name: 'three servers behave', servers: 3, options: {} },
  {
    name: 'two servers with recovery behave',
    servers: 2,
    options: { connectionStateRecovery: {} },
  },
]

for (const [index, { name, servers, options }] of SETUPS.entries()) {
  test.serial(`${name} like one with the built-in adapter`, async (t) => {
    const world = await ensemble({ size: 1, observers: 1, seed: 1 })
    t.teardown(() => world.close())
    const players = []
    for (let id = 1; id <= servers; id++) {
      const zk = id < 3 ? world.join(id) : new ClientMachine(new Gateways(world), 'c').connect()
      players.push(await playerOf(t, { ...options, adapter: createAdapter(zk, '/io') }))
    }
    for (const player of players) await player.counts(servers)
    await compare(t, index * 1000, players, options)
  })
}

test.serial('three processes behave like one server with the built-in adapter', async (t) => {
  const dir = temporaryDirectory(t)
  const start = async (...args: string[]): Promise<Child> => {
    const child = Child.start(t, fileURLToPath(new URL('socket-worker.js', import.meta.url)), args)
    await child.said('ready', 100_000)
    return child
  }
  const first = await start('join', dir)
  const others = await Promise.all([start('join', dir), start('connect', first.lines[1]!)])
  const players: Player[] = []
  for (const { lines } of [first, ...others]) {
    const control = await connected(t, `${lines[0]}/control`)
    await control.emitWithAck('count', 3)
    players.push({ url: lines[0]!, play: (round) => control.emitWithAck('play', round) })
  }
  await compare(t, SETUPS.length * 1000, players)
})
