/** The sizes that count toward the limits. With a higher count, stored data may not fit. */
import test from 'ava'
import { bytesOfAcl } from '../../../lib/core/tree/access.js'
import { heapBytesOfAcl } from '../../../lib/core/tree/acl-table.js'
import { sizeOfRequest, sizeOfTxn } from '../../../lib/core/tree/size.js'
import { growthBy } from '../../../lib/core/tree/state-size.js'

const OPEN = [{ perms: 31, scheme: 'world', id: 'anyone' }]
const PRIVATE = [{ perms: 31, scheme: 'sasl', id: '日本' }]
const data = new Uint8Array(100)

test('an ACL counts its UTF-8 bytes, and the open one takes no heap', (t) => {
  for (const [acl, bytes, heapBytes] of [
    [OPEN, 19, 0],
    [PRIVATE, 18, 316],
    [[...OPEN, ...PRIVATE], 37, 434],
  ] as const)
    t.deepEqual([bytesOfAcl(acl), heapBytesOfAcl(acl)], [bytes, heapBytes])
})

test('each kind of request and txn has a fixed size', (t) => {
  const create = { kind: 'create', path: '/日本', data, acl: PRIVATE }
  const remove = { kind: 'delete', path: '/a' }
  for (const [body, bytes] of [
    [remove, 82],
    [{ kind: 'setData', path: '/a', data }, 182],
    [create, 201],
    [{ kind: 'multi', operations: [create, remove] }, 251],
    [{ kind: 'closeSession', paths: ['/a', '/日本'] }, 101],
    [{ kind: 'register', closed: [{ kind: 'closeSession', paths: ['/a'] }] }, 274],
  ] as const)
    t.is(sizeOfTxn({ body } as never), bytes, body.kind)
  t.is(sizeOfRequest({ kind: 'createSession' } as never), 64)
  t.is(sizeOfRequest({ body: remove, auth: PRIVATE } as never), 100)
})

test('each operation grows the state by a fixed size', (t) => {
  const state = {
    get: () => ({ dataLength: 30, owner: 0, acl: OPEN }),
    tree: { acls: { has: () => false, countOf: () => 1 } },
  }
  for (const [operation, bytes, dataBytes] of [
    [{ kind: 'create', data }, 703, 100],
    [{ kind: 'create', acl: PRIVATE }, 919, 0],
    [{ kind: 'setData', data }, 70, 70],
    [{ kind: 'setAcl', acl: PRIVATE }, 316, 0],
    [{ kind: 'delete' }, -633, -30],
    [{ kind: 'check' }, 0, 0],
  ] as const)
    t.like(growthBy(state as never, { ...operation, path: '/日本' } as never), { bytes, dataBytes })
})
