import test from 'ava'
import {
  decodeHandshake,
  encodeAnswer,
  encodeHello,
  encodeWelcome,
} from '../../../lib/shell/transport/handshake.js'
import { prove } from '../../../lib/shell/tls/proofs.js'
import { memberOf } from './support.js'

const OWN = memberOf(1)
const nonce = Buffer.alloc(16, 1)

test('every message of the handshake survives encoding and decoding', (t) => {
  for (const member of [
    memberOf(2),
    memberOf(3, { process: undefined, clusterId: '', empty: true }),
    memberOf(4, { address: 'tcp://[::1]:7000' }),
  ]) {
    for (const [answers, secret] of [
      [undefined, new Uint8Array(0)],
      [Buffer.alloc(16, 2), Buffer.from('s')],
    ] as const) {
      const bytes = encodeHello({ member, nonce, answers }, secret)
      t.deepEqual(decodeHandshake(bytes, OWN), {
        kind: 'hello',
        member,
        nonce,
        answers,
        isSecured: secret.length > 0,
        bytes,
      })
    }
  }
  const proof = Buffer.alloc(32, 3)
  t.deepEqual(decodeHandshake(encodeAnswer(nonce, proof), OWN), {
    kind: 'answer',
    nonce,
    proof,
  })
  t.deepEqual(decodeHandshake(encodeWelcome(), OWN), { kind: 'welcome' })
})

test('unknown fields are dropped, also those with special names', (t) => {
  const text = JSON.stringify(memberOf(2)).replace('{', '{"__proto__":{"x":1},"more":2,')
  const hello = encodeHello({ member: memberOf(2), nonce, answers: undefined }, new Uint8Array(0))
  const bytes = Buffer.concat([hello.subarray(0, hello.indexOf(0x7b)), Buffer.from(text)])
  const message = decodeHandshake(bytes, OWN)
  t.true(message.kind === 'hello')
  if (message.kind === 'hello') t.deepEqual(message.member, memberOf(2))
  t.is(({} as { x?: number }).x, undefined)
})

test('a proof holds for one secret, one pair of sockets and one direction', (t) => {
  const hello = (id: number, fill: number): Uint8Array =>
    encodeHello(
      { member: memberOf(id), nonce: Buffer.alloc(16, fill), answers: undefined },
      new Uint8Array(0),
    )
  const [one, two, secret] = [hello(1, 1), hello(2, 2), Buffer.from('s')]
  const proofs = [
    prove(secret, one, two),
    prove(secret, two, one),
    prove(secret, one, hello(2, 3)),
    prove(secret, hello(1, 3), two),
    prove(Buffer.from('t'), one, two),
    prove(new Uint8Array(0), one, two),
  ].map((proof) => Buffer.from(proof).toString('hex'))
  t.is(new Set(proofs).size, proofs.length)
  t.is(proofs[0], Buffer.from(prove(secret, one, two)).toString('hex'))
})
