/**
 * Seeded random scripts of socket.io's calls. A script has rounds. In each, one server makes
 * several calls in one tick. With the built-in adapter one server has all clients and makes all
 * calls.
 */
import type { Namespace, Server, Socket } from 'socket.io'
import { Random } from '../../../lib/core/base/random.js'

export const NAMESPACES: readonly string[] = ['/', '/admin']
const ROOMS = ['red', 'green', 'blue']
const TIMEOUT_MS = 100_000

/** The first six are calls of one socket. A kind that is listed more often is chosen more often. */
const KINDS = [
  'join',
  'leave',
  'send',
  'relay',
  'ask',
  'kick',
  'emit',
  'emit',
  'emit',
  'emit',
  'emitWithAck',
  'socketsJoin',
  'socketsJoin',
  'socketsLeave',
  'disconnectSockets',
  'fetchSockets',
] as const

export interface User {
  readonly name: string
  readonly nsp: string
  readonly server: number
}

export interface Call {
  readonly kind: (typeof KINDS)[number]
  /** A client of the calling server. Its socket or its namespace makes the call. */
  readonly user: User
  readonly to: readonly string[]
  readonly except: readonly string[]
  readonly isLocal: boolean
  readonly room: string
  /** Names the call, and chooses its value. */
  readonly number: number
}

export interface Round {
  readonly server: number
  readonly calls: readonly Call[]
}

export interface Script {
  readonly users: readonly User[]
  readonly rounds: readonly Round[]
}

export function scriptOf(seed: number, servers: number): Script {
  const random = new Random(seed)
  const pick = <T>(list: readonly T[]): T => list[random.integer(list.length)]!
  const users = Array.from({ length: 6 }, (_, index) => {
    return { name: `user ${index}`, nsp: NAMESPACES[index < 4 ? 0 : 1]!, server: index % servers }
  })
  const names = [...ROOMS, ...ROOMS, ...users.map(({ name }) => name)]
  const some = (most: number): string[] =>
    Array.from({ length: random.range(0, most) }, () => pick(names))
  let number = 0
  const rounds = Array.from({ length: 8 }, () => {
    const server = random.integer(servers)
    const own = users.filter((user) => user.server === server)
    // A client that is disconnected cannot answer, so a round has either questions or
    // disconnections.
    const unused = random.integer(3) === 0 ? ['ask', 'emitWithAck'] : ['kick', 'disconnectSockets']
    const kinds = KINDS.filter((kind) => !unused.includes(kind))
    const calls = Array.from({ length: random.range(1, 12) }, (): Call => {
      const [kind, user, room] = [pick(kinds), pick(own), pick(ROOMS)]
      const to = kind === 'disconnectSockets' ? [pick(names)] : some(2)
      const isLocal = random.integer(5) === 0
      return { kind, user, to, except: some(1), isLocal, room, number: (number += 1) }
    })
    return { server, calls }
  })
  return { users, rounds }
}

/** Each client is in the room of its name. */
export function prepare(io: Server): void {
  for (const name of NAMESPACES) {
    io.of(name).on('connection', (socket) => {
      socket.data = socket.handshake.auth['user']
      void socket.join([socket.data.name, `server ${socket.data.server}`])
    })
  }
}

/** Makes the calls in one tick. Resolves with their results when all servers have made them. */
export async function play(io: Server, { calls }: Round, isBuiltIn: boolean): Promise<unknown[]> {
  const results = await Promise.all(
    calls.map((call) => make(io.of(call.user.nsp), call, isBuiltIn)),
  )
  for (const name of NAMESPACES) await io.of(name).timeout(TIMEOUT_MS).emitWithAck('round')
  return results
}

function valueOf(number: number): unknown[] {
  const values = [
    'text',
    { list: [1, null, undefined], date: new Date(number) },
    Buffer.of(number, 0),
    { bytes: [Uint8Array.of(1, 2, 3).subarray(1)], text: '\0"\n😀' },
    { toJSON: () => Buffer.of(number) },
  ]
  return [number, number % 41 === 0 ? 'large ä'.repeat(100_000) : values[number % values.length]]
}

function make(namespace: Namespace, call: Call, isBuiltIn: boolean): unknown {
  const { kind, user, room, number } = call
  // The built-in adapter has the clients of all servers. There, `local` means all but the clients
  // of the others.
  const others = [0, 1, 2].flatMap((server) => (server === user.server ? [] : `server ${server}`))
  const all = namespace.to([...call.to]).except([...call.except])
  const target = call.isLocal ? all.local.except(isBuiltIn ? others : []) : all
  const socket = [...namespace.sockets.values()].find(({ data }) => data.name === user.name)
  const value = valueOf(number)
  try {
    switch (kind) {
      case 'emit':
        return target.emit('say', value)
      case 'emitWithAck':
        return target
          .timeout(TIMEOUT_MS)
          .emitWithAck('ask', value)
          .then((names: string[]) => names.sort())
      case 'socketsJoin':
        return target.socketsJoin(room)
      case 'socketsLeave':
        return target.socketsLeave(room)
      case 'disconnectSockets':
        return target.disconnectSockets(number % 2 === 0)
      case 'fetchSockets':
        return target
          .timeout(TIMEOUT_MS)
          .fetchSockets()
          .then((sockets) => sockets.map(({ data }) => data.name as string).sort())
      default:
        return socket && makeOwn(socket, call, value)
    }
  } finally {
    // The clients must get the value as it was at the call.
    value.length = 0
  }
}

function makeOwn(socket: Socket, { kind, room }: Call, value: unknown[]): unknown {
  if (kind === 'join') return socket.join(room)
  if (kind === 'leave') return socket.leave(room)
  if (kind === 'send') return socket.emit('say', value)
  if (kind === 'relay') return socket.to(room).emit('say', value)
  if (kind === 'ask') return socket.emitWithAck('ask', value)
  return void socket.disconnect()
}
