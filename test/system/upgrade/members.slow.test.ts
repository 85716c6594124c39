/** Listed members of the last release and of today's code meet over TCP. */
import { rmSync } from 'node:fs'
import type { JoinOptions } from '../../../lib/index.js'
import { Authority, HAS_OPENSSL } from '../../parts/tls/authority.js'
import { freePorts, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'
import { NEW, OLD, REFUSED, filesIn, run, serve, start } from './replicas.js'
import { stop, suspend, test, warned, write } from './replicas.js'

const PROTECTIONS: Record<string, (scope: Scope) => Partial<JoinOptions>> = {
  'without a secret': () => ({ insecure: true }),
  'with a secret': () => ({ secret: 's'.repeat(32) }),
  ...(HAS_OPENSSL && { 'with TLS': withTls }),
}

function withTls(scope: Scope): Partial<JoinOptions> {
  const authority = new Authority()
  scope.teardown(() => rmSync(authority.dir, { recursive: true }))
  return { tls: { ca: authority.ca, ...authority.issue('member', 'IP:127.0.0.1') } }
}

for (const [name, protectionOf] of Object.entries(PROTECTIONS)) {
  test(`${name}, a rolling upgrade is refused, and one restart keeps the data`, async (t) => {
    const port = await freePorts(4)
    const addressOf = (id: number): string => `tcp://127.0.0.1:${port + id - 1}`
    const peers = { 1: addressOf(1), 2: addressOf(2), 3: addressOf(3) }
    const common = { ...protectionOf(t), peers }
    const optionsOf = (id: number) => {
      return { ...common, dir: temporaryDirectory(t), id, listen: addressOf(id), observer: id > 3 }
    }
    const [one, two, three, observer] = [optionsOf(1), optionsOf(2), optionsOf(3), optionsOf(4)]
    const old = await Promise.all([one, two, three].map((each) => serve(t, OLD, each)))
    await stop(old[2]!)
    for (const options of [three, observer]) {
      const before = filesIn(options.dir)
      t.regex(await run(t, NEW, { join: options }), REFUSED)
      t.deepEqual(filesIn(options.dir), before)
    }
    const returned = await serve(t, OLD, three)
    t.is(await write(returned), 1)
    await Promise.all([returned, ...old].map((child) => child.kill()))

    const [upgraded] = await Promise.all([one, two].map((each) => serve(t, NEW, each)))
    // The last release cannot fail here. It waits, and names its latest refusal. With a secret, the
    // new members dial it with and without TLS in turn.
    const late = start(t, OLD, { join: three })
    const tls = 'secret' in common ? '|uses TLS, but this replica does not' : ''
    await warned(late, new RegExp(`speaks protocol version 14${tls}`))
    t.is(await write(upgraded!), 2)
    t.is(await write(await serve(t, NEW, observer)), 3)
    t.deepEqual(late.lines, [])
  })
}

test('processes that start together beside a silent old member are all refused', async (t) => {
  const port = await freePorts(3)
  const addressOf = (id: number): string => `tcp://127.0.0.1:${port + id - 1}`
  const peers = { 1: addressOf(1), 2: addressOf(2), 3: addressOf(3) }
  const members = [1, 2, 3].map((id) => {
    return { insecure: true, peers, dir: temporaryDirectory(t), id, listen: addressOf(id) }
  })
  const old = await Promise.all(members.map((each) => serve(t, OLD, each)))
  await stop(old[2]!)
  await suspend(old[1]!.process)
  const join = members[2]!
  const before = filesIn(join.dir)
  for (const outcome of await Promise.all([1, 2, 3].map(() => run(t, NEW, { join }))))
    t.regex(outcome, REFUSED)
  t.deepEqual(filesIn(join.dir), before)
})
