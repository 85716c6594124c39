import test from 'ava'
import {
  ACL_BYTES_MAX,
  ACL_ENTRIES_MAX,
  IDENTITY_UNITS_MAX,
} from '../../../lib/core/base/limits.js'
import { OPEN_ACL, PERMS } from '../../../lib/core/protocol/acl.js'
import type { Acl, Identity } from '../../../lib/core/protocol/acl.js'
import { bytesOfAcl, expandAcl, maskAcl, mayDo } from '../../../lib/core/tree/access.js'
import { isIpRange, isIpWithin } from '../../../lib/core/tree/ip-address.js'

const { READ, WRITE, CREATE, DELETE, ADMIN, ALL } = PERMS
const ALICE: Identity = { scheme: 'digest', id: 'alice:hash' }
const BOB: Identity = { scheme: 'digest', id: 'bob:hash' }
const SUPER: Identity = { scheme: 'super', id: '' }
const HOME: Identity = { scheme: 'ip', id: '127.0.0.1' }

function entry(perms: number, scheme: string, id: string): Acl {
  return { perms, scheme, id }
}

function of(identity: Identity, perms: number = ALL): Acl {
  return { perms, ...identity }
}

test('everybody has the permissions of `world:anyone`, and no others', (t) => {
  for (const auth of [undefined, [], [ALICE]]) {
    t.true(mayDo(OPEN_ACL, ADMIN, auth))
    const readable = [entry(READ, 'world', 'anyone')]
    t.true(mayDo(readable, READ, auth))
    for (const perm of [WRITE, CREATE, DELETE, ADMIN]) t.false(mayDo(readable, perm, auth))
    t.true(mayDo(readable, READ | ADMIN, auth), 'one of several permissions is enough')
    t.true(mayDo([], WRITE, auth), 'an empty list forbids nothing')
  }
})

test('an identity has the permissions of the entries with its scheme and id', (t) => {
  const acl = [of(ALICE, READ | WRITE), of(BOB, DELETE)]
  t.true(mayDo(acl, WRITE, [ALICE]))
  t.false(mayDo(acl, DELETE, [ALICE]))
  t.true(mayDo(acl, DELETE, [ALICE, BOB]), 'any identity of who asks counts')
  t.false(mayDo(acl, READ, undefined))
  t.false(mayDo(acl, READ, [{ scheme: 'ip', id: ALICE.id }]), 'another scheme is somebody else')
  t.false(mayDo(acl, READ, [{ scheme: 'world', id: 'anyone' }]))
})

test('a super identity with any id may do everything', (t) => {
  t.true(mayDo([of(ALICE, 0)], ADMIN, [{ scheme: 'super', id: 'x' }]))
  t.true(mayDo([of(ALICE, 0)], ADMIN, [BOB, SUPER]))
})

test('the SASL user super has the permissions of every SASL user, and no others', (t) => {
  const superuser = [{ scheme: 'sasl', id: 'super' }]
  const acl = [entry(READ, 'sasl', 'bob'), of(ALICE)]
  t.true(mayDo(acl, READ, superuser))
  t.false(mayDo(acl, WRITE, superuser))
  t.false(mayDo(acl, READ, [{ scheme: 'sasl', id: 'eve' }]))
})

test('an address is in a range if it begins with the same bits', (t) => {
  for (const [address, range, isIn] of [
    ['10.1.2.3', '10.1.2.3', true],
    ['10.1.2.4', '10.1.2.3', false],
    ['10.1.2.4', '10.1.2.3/24', true],
    ['10.1.3.4', '10.1.2.3/24', false],
    ['10.1.3.4', '10.1.2.3/23', true],
    ['255.0.0.1', '0.0.0.0/0', true],
    ['128.0.0.0', '0.0.0.0/1', false],
    ['127.255.255.255', '0.0.0.0/1', true],
    ['10.1.2.3', '10.1.2.3/32', true],
    ['10.1.2.2', '10.1.2.3/32', false],
    ['::1', '::1', true],
    ['::1', '0:0:0:0:0:0:0:1', true],
    ['::2', '::1', false],
    ['2001:db8::abcd', '2001:DB8::/32', true],
    ['2001:db9::abcd', '2001:db8::/32', false],
    ['2001:db9::abcd', '2001:db8::/31', true],
    ['fe80::1%eth0', 'fe80::/10', true],
    ['::ffff:10.1.2.3', '10.1.2.0/24', true],
    ['10.1.2.3', '::ffff:10.1.2.0/120', true],
    ['10.1.2.3', '::ffff:10.1.3.0/120', false],
    ['::ffff:0a01:0203', '10.1.2.3', true],
    ['::1', '0.0.0.0/0', false],
    ['nobody', '0.0.0.0/0', false],
    ['', '::/0', false],
    ['10.1.2.3', 'everywhere', false],
    ['192.168.1.10', '192.168.001.010', true],
    ['192.168.1.8', '192.168.001.010', false],
  ] as const) {
    t.is(isIpWithin(address, range), isIn, `${address} in ${range}`)
    t.is(mayDo([entry(ALL, 'ip', range)], READ, [{ scheme: 'ip', id: address }]), isIn)
  }
})

test('a text with an invalid address or prefix length is no range', (t) => {
  for (const text of [
    '',
    '1.2.3',
    '1.2.3.4.5',
    '1.2.3.256',
    '1.2.3.x',
    '1.2.3.-1',
    '1.2.3.+1',
    '1.2.3.4/33',
    '1.2.3.4/',
    '1.2.3.4/-1',
    '1.2.3.4/8/8',
    '/8',
    ':',
    ':::',
    '1::2::3',
    '1:2:3:4:5:6:7',
    '1:2:3:4:5:6:7:8:9',
    '1:2:3:4:5:6:7::8',
    '12345::',
    'g::',
    '::/129',
    '::1.2.3',
    '1.2.3.4::',
    '::1%eth0',
    ' ::1',
  ]) {
    t.false(isIpRange(text), text)
  }
  for (const text of [
    '0.0.0.0',
    '1.2.3.4/0',
    '::',
    '::/0',
    '1::',
    '::1.2.3.4',
    '1:2:3:4:5:6:7::',
  ]) {
    t.true(isIpRange(text), text)
  }
})

test('a stored list keeps the order of its entries, without duplicates', (t) => {
  const [read, write] = [of(ALICE, READ), of(ALICE, WRITE)]
  t.deepEqual(expandAcl([read, write, { ...read }], undefined), [read, write])
})

test('a list with the same content as OPEN_ACL is replaced by OPEN_ACL', (t) => {
  const anyone = entry(ALL, 'world', 'anyone')
  t.is(expandAcl([{ ...anyone }, anyone], undefined), OPEN_ACL)
  t.is(expandAcl(OPEN_ACL, undefined), OPEN_ACL)
  t.not(expandAcl([entry(READ, 'world', 'anyone')], undefined), OPEN_ACL)
})

test('auth stands for the proved identities of the requester, and for no others', (t) => {
  const auth = [entry(READ, 'auth', 'ignored')]
  t.deepEqual(expandAcl(auth, [HOME, ALICE, SUPER, BOB]), [of(ALICE, READ), of(BOB, READ)])
  for (const nobody of [undefined, [], [HOME], [SUPER], [{ scheme: 'world', id: 'anyone' }]]) {
    t.is(expandAcl(auth, nobody), undefined)
    t.is(expandAcl([entry(ALL, 'world', 'anyone'), ...auth], nobody), undefined)
  }
})

test('a list is refused if one entry is invalid for its scheme', (t) => {
  t.is(expandAcl([], [ALICE]), undefined)
  for (const [scheme, id] of [
    ['world', 'somebody'],
    ['world', ''],
    ['digest', 'alice'],
    ['digest', 'alice:'],
    ['digest', 'a:b:c'],
    ['digest', ':'],
    ['digest', '\ud800:hash'],
    ['digest', `a:${'x'.repeat(IDENTITY_UNITS_MAX - 1)}`],
    ['ip', '1.2.3'],
    ['super', 'x'],
    ['sasl', 'a@b@c'],
    ['sasl', 'a/b/c@d'],
    ['', 'anyone'],
    ['__proto__', 'x'],
  ] as const) {
    t.is(expandAcl([of(ALICE), entry(ALL, scheme, id)], [ALICE]), undefined, `${scheme}:${id}`)
  }
  for (const id of ['alice', 'a/b', 'alice@REALM', 'alice/host@REALM']) {
    t.deepEqual(expandAcl([entry(ALL, 'sasl', id)], undefined), [entry(ALL, 'sasl', id)])
  }
  for (const id of ['alice:hash', ':hash', 'a:b:', `a:${'x'.repeat(IDENTITY_UNITS_MAX - 2)}`]) {
    t.deepEqual(expandAcl([entry(ALL, 'digest', id)], undefined), [entry(ALL, 'digest', id)])
  }
})

test('an identity that other replicas could not decode is refused, also if auth stands for it', (t) => {
  const broken = { scheme: 'digest', id: 'a\udc00:hash' }
  t.is(expandAcl([entry(ALL, 'auth', '')], [broken]), undefined)
})

test('permissions can be any 32-bit integer, and no other number', (t) => {
  for (const perms of [0, 1, 31, 32, -1, 2 ** 31 - 1, -(2 ** 31)]) {
    t.truthy(expandAcl([of(ALICE, perms)], undefined))
  }
  for (const perms of [0.5, 2 ** 31, Number.NaN, Infinity]) {
    t.is(expandAcl([of(ALICE, perms)], undefined), undefined)
  }
})

test('entries and bytes of a list are limited after auth was expanded', (t) => {
  const many = (count: number): Acl[] =>
    Array.from({ length: count }, (_, index) => entry(ALL, 'digest', `u${index}:h`))
  t.is(expandAcl(many(ACL_ENTRIES_MAX), undefined)?.length, ACL_ENTRIES_MAX)
  t.is(expandAcl(many(ACL_ENTRIES_MAX + 1), undefined), undefined)

  const callers = Array.from({ length: 60 }, (_, index) => ({
    scheme: 'digest',
    id: `c${index}:h`,
  }))
  const asked = [entry(READ, 'auth', ''), entry(WRITE, 'auth', ''), entry(ADMIN, 'auth', '')]
  t.is(expandAcl(asked.slice(1), callers)?.length, 120)
  t.is(expandAcl(asked, callers), undefined)

  const wide = many(40).map(({ id, ...rest }) => ({ ...rest, id: id + 'é'.repeat(95) }))
  t.true(bytesOfAcl(wide) > ACL_BYTES_MAX)
  t.is(expandAcl(wide, undefined), undefined)
  t.truthy(expandAcl(wide.slice(0, 25), undefined))
})

test('a client that may not set a list does not see the password hashes in it', (t) => {
  const acl = [of(ALICE, READ), entry(READ, 'ip', '10.0.0.0/8'), of(BOB, ADMIN)]
  t.deepEqual(maskAcl(acl, [ALICE]), [
    entry(READ, 'digest', 'alice:x'),
    entry(READ, 'ip', '10.0.0.0/8'),
    entry(ADMIN, 'digest', 'bob:x'),
  ])
  t.is(maskAcl(acl, [BOB]), acl)
  t.is(maskAcl(acl, [SUPER]), acl)
})

test('no identity begins with a byte order mark, because only some decoders drop it', (t) => {
  const id = `${'\ufeff'.repeat(8)}${'x'.repeat(80)}:hash`
  t.is(expandAcl([{ perms: 31, scheme: 'digest', id }], []), undefined)
})
