/** Releases with different protocol versions are linked if they have a common version. */
import { join } from 'node:path'
import test from 'ava'
import type { Versions } from '../../../lib/core/protocol/member.js'
import type { SocketLink } from '../../../lib/shell/transport/socket-link.js'
import { SocketTransport } from '../../../lib/shell/transport/socket-transport.js'
import { Recorder, memberOf, temporaryDirectory } from './support.js'
import { HAS_UNIX_SOCKETS } from '../../../lib/shell/platform/system.js'

const LAST: Versions = { protocol: 3, oldestProtocol: undefined }
const THIS: Versions = { protocol: 4, oldestProtocol: 3 }
const NEXT: Versions = { protocol: 5, oldestProtocol: 4 }

const PAIRS: readonly [string, Versions, Versions, number | undefined][] = [
  ['this release and the last', THIS, LAST, 3],
  ['two of the last', LAST, LAST, 3],
  ['two of this', THIS, THIS, 4],
  ['this release and the next', THIS, NEXT, 4],
  ['the last release and the next', LAST, NEXT, undefined],
]

for (const [who, one, other, version] of PAIRS) {
  const title = version === undefined ? 'have no link' : `speak version ${version}`
  test(`${who} ${title}`, async (t) => {
    const directory = temporaryDirectory()
    const path = (id: number): string => `unix:${join(directory.path, `${id}.sock`)}`
    const hosts = [new Recorder(), new Recorder()] as const
    const transports = [one, other].map((versions, index) => {
      return new SocketTransport({
        identity: () => memberOf(index + 1, versions),
        accept: () => undefined,
        listen: path(index + 1),
        peers: new Map([1, 2].map((id) => [id, path(id)])),
        secret: Buffer.from('a secret'),
      })
    })
    try {
      for (const [index, transport] of transports.entries()) await transport.start(hosts[index]!)
      if (version === undefined) {
        for (const host of hosts) await host.until(() => host.refusals.length > 0)
        t.deepEqual(new Set(hosts.flatMap((host) => host.refusals)), new Set(['PROTOCOL_VERSION']))
        return
      }
      const frame = Buffer.alloc(100_000, 'x')
      for (const [host, peer] of [hosts, hosts.toReversed()] as [Recorder, Recorder][]) {
        const link = (await host.linkTo(host === hosts[0] ? 2 : 1)) as SocketLink
        t.is(link.version, version)
        // The host waits for its disk next. Data that is not sent before that would wait too.
        link.send(Buffer.alloc(20_000))
        // A named pipe reports the end of each write later.
        if (HAS_UNIX_SOCKETS) t.is(link.queuedBytes, 0)
        link.send(frame)
        await peer.until(() => peer.frames.length === 2)
        t.is(peer.frames[1], String(frame))
      }
      for (const host of hosts) t.deepEqual(host.refusals, [])
    } finally {
      for (const transport of transports) await transport.close()
      directory.remove()
    }
  })
}
