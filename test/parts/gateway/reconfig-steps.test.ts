// How a gateway turns one reconfig request of ZooKeeper into changes of single voters.
import test from 'ava'
import type { ReconfigureOperation } from '../../../lib/core/protocol/request.js'
import { reconfigure } from '../../../lib/gateway/reconfig.js'

const server = (id: number): string => `server.${id}=h:${id}:${id}`

/**
 * Returns the changes that reach the leader, with their versions, and then the client's error
 * number.
 */
function steps(request: object, ...refusals: string[]): Promise<string> {
  const sent: string[] = []
  const session = {
    data: () => ({
      data: Buffer.from([1, 2, 3].map((id) => `${server(id)}:participant`).join('\n')),
      stat: { version: -1 },
    }),
    request({ add, remove, version }: ReconfigureOperation, settle: (outcome: object) => void) {
      sent.push(
        `${add ? `+${add.id}` : remove ? `-${remove}` : 'nothing'}${version === -1 ? '' : `@${version}`}`,
      )
      const code = refusals.shift()
      settle(code === undefined ? { kind: 'ok' } : { kind: 'error', code })
    },
  }
  return new Promise((resolve) =>
    reconfigure({ curConfigId: -1, ...request } as never, {
      session: session as never,
      sessions: { status: () => ({ voters: [1, 2, 3] }) } as never,
      isWaiting: () => true,
      answer: (_, { err }) => resolve(`${sent.join(' ')}: ${err}`),
    }),
  )
}

test('a reconfig adds before it removes, checks its version once, and sends an invalid request as an empty change', async (t) => {
  const rows: [object, string, string?][] = [
    [
      {
        joiningServers: `${server(5)}:observer, ${server(4)}`,
        leavingServers: '1, 2',
        curConfigId: 7,
      },
      '+4@7 +5 -1 -2: 0',
    ],
    [{ newMembers: `${server(1)}\n${server(4)}\nversion=7` }, '+4 -3 -2: 0'],
    [{ newMembers: `${server(1)},server.2=h:2:9,server.3=other:3:3` }, '+2 +3: 0'],
    [{ newMembers: '', leavingServers: '3', curConfigId: -2 }, '-3@1: -103', 'BAD_VERSION'],
    [{ leavingServers: '1,2' }, '-1: -102', 'NO_AUTH'],
    // The log has NODE_EXISTS for RECONFIG_DISABLED. In a shared directory, the highest id must
    // leave first.
    [{ leavingServers: '2,3', curConfigId: 7 }, '-2@7 -3@7 -2: 0', 'NODE_EXISTS'],
    [{ leavingServers: '3,2' }, '-3: -123', 'NODE_EXISTS'],
    [{ newMembers: server(1), leavingServers: '2' }, 'nothing: -8', 'BAD_ARGUMENTS'],
    [{ joiningServers: `${server(4)},nonsense` }, 'nothing: -8', 'BAD_ARGUMENTS'],
    [{ leavingServers: '1,2x' }, 'nothing: -8', 'BAD_ARGUMENTS'],
    [{ leavingServers: '100000' }, 'nothing: -8', 'BAD_ARGUMENTS'],
  ]
  for (const [request, expected, refusal] of rows)
    t.is(await steps(request, ...(refusal ? [refusal] : [])), expected)
})
