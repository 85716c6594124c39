/** Members of two releases exchange messages, so the bytes of each kind must stay as they are. */
import test from 'ava'
import type { SessionRequest } from '../../../lib/core/protocol/request.js'
import type { Message } from '../../../lib/core/replica/message.js'
import { decodeMessages, encodeMessages } from '../../../lib/shell/wire/message.js'
import { plain } from './plain.js'

const incarnation = { databaseId: 'db', incarnation: 3, incarnationKey: 4 }
const registry = { asOf: 5, voters: [{ replica: 1, ...incarnation }] }

const GOLDEN: readonly (readonly [hex: string, message: Message])[] = [
  [
    '919701020293010304c3c2c3',
    {
      kind: 'notification',
      state: 'leading',
      round: 2,
      vote: { leader: 1, epoch: 3, zxid: 4 },
      voter: true,
      empty: false,
      established: true,
    },
  ],
  [
    '91950206c3c201',
    { kind: 'followerInfo', acceptedEpoch: 6, voter: true, empty: false, role: 'observer' },
  ],
  ['91920307', { kind: 'leaderInfo', epoch: 7 }],
  [
    '91990407c30605c3c2920105c2',
    {
      kind: 'ackEpoch',
      epoch: 7,
      fresh: true,
      currentEpoch: 6,
      lastZxid: 5,
      voter: true,
      empty: false,
      epochEnds: [1, 5],
      needsSnapshot: false,
    },
  ],
  ['91920505', { kind: 'diff', from: 5 }],
  ['91920605', { kind: 'snap', start: 5 }],
  [
    '91960707a163059205919401a264620304c2',
    { kind: 'newLeader', epoch: 7, clusterId: 'c', lastZxid: 5, registry, bootstrap: false },
  ],
  ['9194080705c3', { kind: 'ackNewLeader', epoch: 7, lastZxid: 5, voter: true }],
  ['9193090705', { kind: 'upToDate', epoch: 7, committed: 5 }],
  [
    '91920a919209c406940102c09107',
    {
      kind: 'proposal',
      entries: [
        { zxid: 9, txn: { time: 1, origin: undefined, digest: 2, body: { kind: 'sync' } } },
      ],
    },
  ],
  ['91930b09c3', { kind: 'ack', zxid: 9, voter: true }],
  ['91920c09', { kind: 'commit', zxid: 9 }],
  ['91921709', { kind: 'commitIfDurable', zxid: 9 }],
  ['91930d0708', { kind: 'ping', epoch: 7, number: 8 }],
  ['91930e0708', { kind: 'pong', epoch: 7, number: 8 }],
  [
    '91920f9195010302019106',
    {
      kind: 'forward',
      requests: [{ kind: 'request', session: 3, cxid: 2, settled: 1, body: { kind: 'sync' } }],
    },
  ],
  ['91921091920304', { kind: 'report', sessions: [[3, 4]] }],
  ['91921191920304', { kind: 'lease', sessions: [[3, 4]] }],
  [
    '9194120090919703cd01f49401020001019192019301049106c0c0',
    {
      kind: 'snapNodes',
      slice: 0,
      nodes: [],
      sessions: [
        {
          id: 3,
          timeoutMs: 500,
          origin: { replica: 1, incarnationKey: 2, view: 0, number: 1 },
          lastCxid: 1,
          outcomes: [{ cxid: 1, outcome: { kind: 'ok', zxid: 4, result: { kind: 'none' } } }],
          password: undefined,
          attached: undefined,
        },
      ],
    },
  ],
  ['91921301', { kind: 'snapAck', slice: 1 }],
  [
    '919214950102039091930193a264620304c0',
    {
      kind: 'snapEnd',
      tail: {
        start: 1,
        end: 2,
        digest: 3,
        sessions: [],
        members: [{ replica: 1, incarnation, process: undefined }],
      },
    },
  ],
  ['91921509', { kind: 'divergence', zxid: 9 }],
  ['91921693a264620304', { kind: 'oldCopy', newest: incarnation }],
  ['9193189201cdffff9102', { kind: 'watching', added: [1, 65_535], removed: [2] }],
]

for (const [hex, message] of GOLDEN) {
  test(`the bytes of a message ${message.kind} are those of the last release`, (t) => {
    t.is(Buffer.from(encodeMessages([message])).toString('hex'), hex)
    t.deepEqual(plain(decodeMessages(Buffer.from(hex, 'hex'))), [message])
  })
}

const data = Uint8Array.of(7)
const acl = [{ perms: 31, scheme: 'ip', id: 'b' }]

type RequestParts = Pick<SessionRequest, 'body' | 'auth' | 'attached'>

const GOLDEN_REQUESTS: readonly (readonly [name: string, hex: string, parts: RequestParts])[] = [
  [
    'create',
    '95010302019501a22f61c40107c3c2',
    { body: { kind: 'create', path: '/a', data, ephemeral: true, sequential: false } },
  ],
  [
    'create with an ACL and a TTL',
    '95010302019701a22f61c40107c2c3931fa26970a16209',
    {
      body: {
        kind: 'create',
        path: '/a',
        data,
        ephemeral: false,
        sequential: true,
        acl,
        retention: 9,
      },
    },
  ],
  [
    'setData',
    '95010302019403a22f61c4010705',
    { body: { kind: 'setData', path: '/a', data, version: 5 } },
  ],
  ['delete', '95010302019302a22f61ff', { body: { kind: 'delete', path: '/a', version: -1 } }],
  [
    'multi',
    '95010302019205939304a22f61059404a22f6105069302a22f6105',
    {
      body: {
        kind: 'multi',
        operations: [
          { kind: 'check', path: '/a', version: 5 },
          { kind: 'check', path: '/a', version: 5, zxid: 6 },
          { kind: 'delete', path: '/a', version: 5 },
        ],
      },
    },
  ],
  [
    'setAcl',
    '95010302019408a22f61931fa26970a16205',
    { body: { kind: 'setAcl', path: '/a', acl, version: 5 } },
  ],
  ['closeSession', '95010302019107', { body: { kind: 'closeSession' } }],
  [
    'closeSession for an abandoned session',
    '9501030201910b',
    { body: { kind: 'closeSession', isAbandoned: true } },
  ],
  [
    'sync with an identity',
    '970103020191069192a26970a16208',
    { body: { kind: 'sync' }, auth: [{ scheme: 'ip', id: 'b' }], attached: 8 },
  ],
]

for (const [name, hex, parts] of GOLDEN_REQUESTS) {
  test(`the bytes of a request ${name} are those of the last release`, (t) => {
    const request: SessionRequest = { kind: 'request', session: 3, cxid: 2, settled: 1, ...parts }
    const message: Message = { kind: 'forward', requests: [request] }
    const frame = `91920f91${hex}`
    t.is(Buffer.from(encodeMessages([message])).toString('hex'), frame)
    t.deepEqual(plain(decodeMessages(Buffer.from(frame, 'hex'))), [message])
  })
}
