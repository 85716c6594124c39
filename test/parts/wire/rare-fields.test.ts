/** The layout of requests with optional fields, and the refusal of values that contradict it. */
import test from 'ava'
import { WATCH_KEY_LIST, decodeMessages } from '../../../lib/shell/wire/message.js'
import { FRAME_BYTES_MAX } from '../../../lib/core/base/limits.js'
import { OUTCOME } from '../../../lib/shell/wire/outcome.js'
import { unpackPart } from '../../../lib/shell/wire/pack.js'
import { fieldsOfRequest, requestOf } from './requests.js'

test('a change of the voters has its newer fields only if it needs them', (t) => {
  const voter = { id: 4, address: 'a', client: 'c' }
  const change = (more: object) =>
    ({ kind: 'reconfigure', add: { ...voter, ...more }, remove: 2, version: -1 }) as const
  for (const [body, fields] of [
    [change({}), [9, [4, 'a', 'c'], 2, -1]],
    [change({ electionPort: 5, isObserver: false }), [9, [4, 'a', 'c', 5, false], 2, -1]],
    [change({ electionPort: undefined, isObserver: true }), [9, [4, 'a', 'c', null, true], 2, -1]],
  ] as const) {
    const request = { kind: 'request', session: 3, cxid: 2, settled: 1, body } as const
    t.deepEqual(fieldsOfRequest(request), [1, 3, 2, 1, fields])
    t.deepEqual(requestOf([1, 3, 2, 1, fields]), request)
  }
})

test('a request, an outcome or a frame that breaks a rule of the format is refused with that rule', (t) => {
  const origin = { replica: 1, incarnationKey: 1, view: 1, number: 1 }
  const opening = (timeoutMs: number) => () =>
    requestOf(fieldsOfRequest({ kind: 'createSession', origin, timeoutMs }))
  for (const timeoutMs of [1, 86_400_000]) t.like(opening(timeoutMs)(), { timeoutMs })
  t.deepEqual(WATCH_KEY_LIST.decode([65_535]), [65_535])
  for (const [decode, expected, found] of [
    [opening(0), 'a session timeout of 1 to 86400000 ms', 0],
    [opening(86_400_001), 'a session timeout of 1 to 86400000 ms', 86_400_001],
    [() => requestOf([1, 1, 2, 2, [6]]), 'a last confirmed cxid below the request’s cxid', 2],
    [
      () => requestOf([1, 1, 2, 1, [4, '/a', 1]]),
      'a request other than a check outside a multi',
      4,
    ],
    [
      () => requestOf([1, 1, 2, 1, [2, '/a']]),
      'the type code of a request body with that many fields',
      2,
    ],
    [
      () => requestOf([1, 1, 2, 1, [5, [[6]]]]),
      'the type code of an operation with that many fields',
      6,
    ],
    [() => OUTCOME.decode([3]), 'the type code of a request’s outcome', 3],
    [
      () => OUTCOME.decode([2, 1, -101, 5, null]),
      'a failed multi’s operation index and count together',
      5,
    ],
    [() => WATCH_KEY_LIST.decode([65_536]), 'the key of a watch, below 65536', 65_536],
    [
      () => decodeMessages(new Uint8Array(FRAME_BYTES_MAX + 1)),
      `a frame of at most ${FRAME_BYTES_MAX} bytes`,
      FRAME_BYTES_MAX + 1,
    ],
  ] as const)
    t.throws(decode, { name: 'WireError', message: `expected ${expected}, found ${found}` })
  t.throws(() => unpackPart(Buffer.of(0x92), 0, 1), {
    message: 'the bytes cannot be decoded as MessagePack',
  })
})
