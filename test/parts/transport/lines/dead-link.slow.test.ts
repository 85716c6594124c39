/** A link ends when its other end is gone without closing it, and only then. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'
import type { Member } from '../../../../lib/core/protocol/member.js'
import { SocketTransport } from '../../../../lib/shell/transport/socket-transport.js'
import { Recorder, memberOf, temporaryDirectory } from '../support.js'
import { onUnix } from '../../../systems.js'

/** Longer than the silence that ends a link. */
const LONG_MS = 15_000

interface Pair {
  readonly hosts: readonly Recorder[]
  /** The chunks that member 2 has sent to member 1 since the link came up. */
  chunks: number
  /** If true, these chunks are lost. */
  isCut: boolean
}

/** Links the members 1 and 2. The bytes for member 1 pass a relay. */
async function linked(t: ExecutionContext, second: Partial<Member> = {}): Promise<Pair> {
  const directory = temporaryDirectory()
  const path = (name: number | string): string => join(directory.path, `${name}`)
  const pair: Pair = { hosts: [new Recorder(), new Recorder()], chunks: 0, isCut: false }
  t.teardown(directory.remove)
  const relay = createServer((from) => {
    const to = connect(path(1))
    from.on('data', (chunk: Buffer) => {
      pair.chunks += 1
      if (!pair.isCut) to.write(chunk)
    })
    from.on('error', () => undefined).on('close', () => to.destroy())
    to.on('error', () => undefined).on('close', () => from.destroy())
  })
  await once(relay.listen(path('relay')), 'listening')
  t.teardown(() => void relay.close())
  for (const [index, host] of pair.hosts.entries()) {
    const address = `unix:${path(index + 1)}`
    const transport = new SocketTransport({
      identity: () => memberOf(index + 1, { address, ...(index === 1 ? second : {}) }),
      accept: () => undefined,
      listen: address,
      peers: new Map([
        [1, `unix:${path('relay')}`],
        [2, `unix:${path(2)}`],
      ]),
    })
    t.teardown(() => transport.close())
    await transport.start(host)
  }
  for (const host of pair.hosts) await host.until(() => host.links.length === 1)
  pair.chunks = 0
  return pair
}

onUnix('a link whose peer is silent ends, and is made again when the peer is back', async (t) => {
  const pair = await linked(t)
  const host = pair.hosts[0]!
  pair.isCut = true
  await host.until(() => host.links.length === 0)
  t.is(host.of('down')[0]?.reason, 'the peer is silent')
  pair.isCut = false
  await host.linkTo(2)
})

onUnix('an idle link stays, and carries only a few signs of life', async (t) => {
  const pair = await linked(t)
  await delay(LONG_MS)
  for (const host of pair.hosts) t.deepEqual([host.of('down'), host.frames], [[], []])
  t.true(pair.chunks > 0 && pair.chunks < 10, `${pair.chunks} chunks`)
})
