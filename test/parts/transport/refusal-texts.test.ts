/** Which addresses and handshakes the transport refuses, and the reason that it gives. */
import test from 'ava'
import { PROTOCOL_VERSION } from '../../../lib/core/protocol/member.js'
import { parseAddress } from '../../../lib/shell/transport/address.js'
import * as handshake from '../../../lib/shell/transport/handshake.js'
import { memberOf } from './support.js'

const NONCE = new Uint8Array(16).fill(1)

function helloWith(changes: object): Uint8Array {
  const member = memberOf(2, { oldestProtocol: PROTOCOL_VERSION, ...changes })
  return handshake.encodeHello({ member, nonce: NONCE, answers: undefined }, new Uint8Array(0))
}

test('a refused address is quoted with what is wrong in it', (t) => {
  t.deepEqual(parseAddress('tcp://[::1]:65535'), { kind: 'tcp', host: '::1', port: 65_535 })
  t.deepEqual(parseAddress('tcp://udp4a:1'), { kind: 'tcp', host: 'udp4a', port: 1 })
  for (const [text, why] of [
    ['a:1', "it must start with 'unix:' or 'tcp://'"],
    ['unix:', 'it has no path'],
    ['unix:a\0', 'it has no path'],
    ['tcp://a:1/', "expected 'tcp://host:port'"],
    ['tcp://[1.2.3.4]:1', 'only IPv6 addresses may have brackets'],
    ['tcp://UDP6:1', 'this host name is reserved'],
    ['tcp://a:0', 'the port must be from 1 to 65535'],
    ['tcp://a:65536', 'the port must be from 1 to 65535'],
  ] as const) {
    const message = `${JSON.stringify(text)} is not an address: ${why}`
    t.throws(() => parseAddress(text), { name: 'TransportError', code: 'BAD_ADDRESS', message })
  }
})

test('each field of a HELLO takes its limit, and is named when it is beyond it', (t) => {
  const [x, least] = [(length: number) => 'x'.repeat(length), 'an integer of at least']
  for (const [name, good, bad, expected] of [
    ['role', 'observer', 'leader', 'voter or observer'],
    ['empty', true, 0, 'a boolean'],
    ['voterIds', [], [1, 1], 'an ascending list of ids'],
    ['voterIds', [1], [1.5], 'an ascending list of ids'],
    ['clusterId', x(128), x(129), 'a string of at most 128 characters'],
    ['databaseId', '', 1, 'a string of at most 128 characters'],
    ['service', x(300), x(301), 'a string of at most 300 characters'],
    ['protocol', PROTOCOL_VERSION, PROTOCOL_VERSION - 1, `${least} ${PROTOCOL_VERSION}`],
    ['replicaId', 1, 0, `${least} 1`],
    ['incarnation', 0, -1, `${least} 0`],
    ['incarnationKey', 0, 0.5, `${least} 0`],
    ['adopter', 1, 0, `${least} 1`],
    ['electionTimeoutMs', 1, 0, `${least} 1`],
    ['voterAddresses', [[1, 'tcp://a:1']], {}, 'a list'],
    ['configuredAddresses', [], 1, 'a list'],
  ] as const) {
    const decode = (value: unknown) =>
      handshake.decodeHandshake(helloWith({ [name]: value }), memberOf(1))
    t.deepEqual((decode(good) as handshake.Hello).member, memberOf(2, { [name]: good }))
    t.like(
      t.throws(() => decode(bad)),
      { refusal: 'BAD_HANDSHAKE', message: `'${name}' in the peer's HELLO must be ${expected}` },
    )
  }
})

test('a malformed message of the handshake is refused with its fault', (t) => {
  for (const [frame, message] of [
    [Buffer.from('vivariumA'), "the peer's ANSWER message has the wrong length"],
    [Buffer.from('vivariumWx'), "the peer's WELCOME message has the wrong length"],
    [Buffer.from('vivariumX'), 'the peer sent a handshake message of an unknown kind'],
    [helloWith({}).subarray(0, 12), "the peer's HELLO message is too short"],
    [helloWith({}).subarray(0, 45), "the peer's HELLO message is too short"],
    [helloWith({}).subarray(0, 46), "the identity in the peer's HELLO must be a JSON object"],
    [
      helloWith({ process: [] }),
      "the identity in the peer's HELLO and its 'process' field must be objects",
    ],
    [
      helloWith({ address: `tcp://${'x'.repeat(293)}:1` }),
      "an address in the peer's HELLO must be a string of at most 300 characters",
    ],
    [helloWith({ address: 'unix:' }), '"unix:" is not an address: it has no path'],
  ] as const)
    t.like(
      t.throws(() => handshake.decodeHandshake(frame, memberOf(1))),
      { refusal: 'BAD_HANDSHAKE', message },
    )
})
