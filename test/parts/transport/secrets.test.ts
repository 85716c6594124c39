// A member with several forms of its secret links with members that know one of them, and with no
// others.
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { SocketTransport } from '../../../lib/shell/transport/socket-transport.js'
import { temporaryDirectory } from '../../support.js'
import { Recorder, memberOf } from './support.js'

/**
 * Starts members 1 and 2, each with its forms of the secret. Member 1 lists only the ids in
 * `listed`.
 */
async function start(
  t: ExecutionContext,
  secrets: readonly (readonly string[])[],
  listed: readonly number[],
): Promise<Recorder[]> {
  const dir = temporaryDirectory(t)
  const addressOf = (id: number): string => `unix:${join(dir, String(id))}`
  const started = secrets.map(async (forms, index) => {
    const id = index + 1
    const [secret, ...otherSecrets] = forms.map((form) => Buffer.from(form))
    const transport = new SocketTransport({
      identity: () => memberOf(id),
      accept: () => undefined,
      guests: ({ replicaId }) => addressOf(replicaId),
      listen: addressOf(id),
      peers: new Map((id === 1 ? listed : [1, 2]).map((each) => [each, addressOf(each)])),
      secret,
      otherSecrets,
    })
    const host = new Recorder()
    t.teardown(() => transport.close())
    await transport.start(host)
    return host
  })
  return Promise.all(started)
}

const ALL = ['s', 's ', 's \n']

for (const [kind, listed] of [
  ['a listed peer', [1, 2]],
  ['a guest', [1]],
] as const) {
  test(`${kind} links if both sides have one form of the secret in common`, async (t) => {
    for (const other of [['s'], ['s '], ['s \n'], ALL, [...ALL].reverse(), ['\ufeffs', 's']]) {
      for (const secrets of [
        [ALL, other],
        [other, ALL],
      ]) {
        const [first, second] = await start(t, secrets, listed)
        await Promise.all([first!.linkTo(2), second!.linkTo(1)])
        const peers = [first!, second!].map(({ links }) => links.at(-1)?.peer.replicaId)
        t.deepEqual(peers, [2, 1])
      }
    }
  })
}

test('a member with another secret is refused with each form', async (t) => {
  const [host] = await start(t, [ALL, ['x', 'x ']], [1, 2])
  await host!.until(() => host!.refusals.length >= 4, 'four refusals')
  t.deepEqual([new Set(host!.refusals), host!.links], [new Set(['BAD_PROOF']), []])
})
