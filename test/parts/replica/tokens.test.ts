import test from 'ava'
import { Tokens } from '../../../lib/core/replica/leader/tokens.js'

const EPHEMERAL = { kind: 'create', path: '/lock', owner: 1 }

function batch(wanted: number, writesTokens?: true): never {
  const parts = { sizes: [1, 1, 1, 1], firstChoice: 0, wanted, writesTokens }
  return { kind: 'request', body: { kind: 'multi', parts } } as never
}

function txn(...operations: object[]): never {
  return { body: { kind: 'multi', operations } } as never
}

test('a batch takes its tokens from the zxids that no ephemeral has', (t) => {
  const tokens = new Tokens(100)
  t.true(tokens.needsPadding(batch(3, true), 101, 0))
  t.false(tokens.needsPadding(batch(3, true), 102, 0))
  t.is(tokens.next, 100)
  tokens.proposed(110, txn(EPHEMERAL, EPHEMERAL), batch(3, true))
  t.is(tokens.next, 102)
  tokens.proposed(111, txn({ kind: 'create', owner: 0 }), undefined)
  t.is(tokens.next, 102)
  tokens.proposed(112, txn(EPHEMERAL), undefined)
  t.is(tokens.next, 113)
})

test('only the znode of a worker has no token', (t) => {
  const paths = ['%2Fmails/1-0', 'mails/locks/1', '%2Fmails/locks/1', 'locks/1', '%2Fmails']
  const next = paths.map((path) => {
    const tokens = new Tokens(100)
    tokens.proposed(110, txn({ ...EPHEMERAL, path: `/zookeeper/workers/${path}` }), undefined)
    return tokens.next
  })
  t.deepEqual(next, [100, 111, 111, 111, 111])
})

test('a consumer that asks for no written tokens gets the zxids right before its txn', (t) => {
  const tokens = new Tokens(100)
  t.deepEqual(
    [0, 1, 2].map((padding) => tokens.needsPadding(batch(3), 200 + padding, padding)),
    [true, true, false],
  )
  tokens.proposed(202, txn(EPHEMERAL), batch(3))
  t.is(tokens.next, 203)
})
