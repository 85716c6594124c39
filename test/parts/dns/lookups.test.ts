// Node runs only two lookups of host names at a time, and the application needs them too.
import dns from 'node:dns'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { createServer } from 'node:net'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { connect } from '../../../lib/client/index.js'
import { dial } from '../../../lib/shell/transport/ipc.js'
import { eventually, freePorts, pause } from '../../support.js'

/** Longer than a lookup may take before it counts as slow. */
const SLOW_MS = 1100

type Done = (error: Error | null, found?: unknown, family?: number) => void

/**
 * Replaces the resolver, so that nothing leaves this machine. A lookup is pending until the test
 * ends it.
 */
class Resolver {
  readonly #pending: { name: string; isAll: boolean; done: Done }[] = []

  constructor(t: ExecutionContext) {
    const { lookup } = dns
    dns.lookup = ((name: string, options: dns.LookupOptions, done: Done): void => {
      if (name.endsWith('.invalid')) this.#pending.push({ name, isAll: options.all === true, done })
      else Reflect.apply(lookup, dns, [name, options, done])
    }) as typeof lookup
    syncBuiltinESMExports()
    t.teardown(() => {
      dns.lookup = lookup
      syncBuiltinESMExports()
      for (const name of this.pending) this.end(name)
    })
  }

  get pending(): string[] {
    return this.#pending.map(({ name }) => name)
  }

  /** Without an address, the lookup fails. */
  end(name: string, address?: string): void {
    const { isAll, done } = this.#pending.splice(this.pending.indexOf(name), 1)[0]!
    if (address === undefined) done(new Error(`getaddrinfo EAI_AGAIN ${name}`))
    else done(null, isAll ? [{ address, family: 4 }] : address, 4)
  }
}

function dialed(t: ExecutionContext, host: string, port = 1) {
  const events: string[] = []
  const socket = dial(
    { kind: 'tcp', host, port },
    {
      opened: () => events.push('opened'),
      ended: (reason) => events.push(reason),
      unexpectedBytes: () => undefined,
    },
  )
  t.teardown(() => socket.destroy())
  return { socket, events }
}

/** Lets one lookup of each name take long and fail. */
async function failSlowly(t: ExecutionContext, resolver: Resolver, names: string[]): Promise<void> {
  for (const name of names) dialed(t, name)
  await pause(SLOW_MS)
  for (const name of names) resolver.end(name)
}

test.serial('the dials of a member share the pending lookup of its name', async (t) => {
  const resolver = new Resolver(t)
  const port = await freePorts(1)
  const server = createServer((socket) => socket.resume()).listen(port, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  dialed(t, 'one.invalid', port).socket.destroy()
  const { events } = dialed(t, 'one.invalid', port)
  t.deepEqual(resolver.pending, ['one.invalid'])
  resolver.end('one.invalid', '127.0.0.1')
  await eventually('the second dial has its address', () => events.includes('opened'))

  const next = dialed(t, 'one.invalid', port)
  t.deepEqual(resolver.pending, ['one.invalid'], 'no result is kept')
  resolver.end('one.invalid')
  await eventually('it has the error', () => next.events.join().includes('EAI_AGAIN'))
})

test.serial('missing names are looked up one at a time, and delay no other name', async (t) => {
  const resolver = new Resolver(t)
  const names = ['a.invalid', 'b.invalid', 'c.invalid']
  await failSlowly(t, resolver, names)
  const [, second] = names.map((name) => dialed(t, name))
  dialed(t, 'well.invalid')
  t.deepEqual(resolver.pending, ['a.invalid', 'well.invalid'])
  second!.socket.destroy()
  resolver.end('a.invalid')
  t.deepEqual(resolver.pending, ['well.invalid', 'c.invalid'], 'nobody waits for b any more')
})

test.serial('a name that is back no longer waits for the missing ones', async (t) => {
  const resolver = new Resolver(t)
  await failSlowly(t, resolver, ['back.invalid', 'gone.invalid'])
  dialed(t, 'back.invalid').socket.destroy()
  resolver.end('back.invalid', '127.0.0.1')
  for (const name of ['gone.invalid', 'back.invalid']) dialed(t, name).socket.destroy()
  t.deepEqual(resolver.pending, ['gone.invalid', 'back.invalid'])
})

test.serial('clients share the pending lookup of a server’s name', async (t) => {
  const resolver = new Resolver(t)
  const signal = AbortSignal.timeout(500)
  await Promise.allSettled([1, 2, 3].map(() => connect('server.invalid', { signal })))
  t.true(resolver.pending.length <= 1)
})

test.serial('no lookup begins for a client that has given up', async (t) => {
  const resolver = new Resolver(t)
  await failSlowly(t, resolver, ['first.invalid'])
  await connect('late.invalid', { signal: AbortSignal.timeout(SLOW_MS + 500) }).catch(() => {})
  await pause(SLOW_MS)
  resolver.end('late.invalid')
  dialed(t, 'first.invalid')
  await connect('late.invalid', { signal: AbortSignal.timeout(200) }).catch(() => {})
  resolver.end('first.invalid')
  t.deepEqual(resolver.pending, [])
})
