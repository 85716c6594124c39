/** A member that was away during changes finds the voters again. */
import test from 'ava'
import {
  KnownVoters,
  addressMismatchOf,
  voterAddressesOf,
} from '../../../lib/shell/host/known-voters.js'
import type { Member } from '../../../lib/core/protocol/member.js'

function peer(replicaId: number, voterAddresses: Member['voterAddresses']): Member {
  return { replicaId, voterAddresses } as Member
}

test('configured addresses are kept, and connected voters can add more', (t) => {
  const voters = new KnownVoters(new Map([[1, 'tcp://a:1']]))
  t.is(voters.told([peer(9, [[2, 'tcp://stranger:1']])]), undefined, 'it is no voter')
  t.is(voters.told([peer(1, [[1, 'tcp://a:1']])]), undefined, 'it is known')
  const told = voters.told([peer(1, [[2, 'tcp://b:1']])])
  t.deepEqual(
    [...told!].toSorted(([a], [b]) => a - b),
    [
      [1, ['tcp://a:1']],
      [2, ['tcp://b:1']],
    ],
  )
  const moved = [
    { id: 1, address: 'tcp://new:1' },
    { id: 3, address: '' },
  ]
  t.deepEqual(
    [...voters.decided(moved)],
    [
      [1, ['tcp://new:1', 'tcp://a:1']],
      [3, []],
    ],
  )
})

test('a handshake has space for the addresses of a long list', (t) => {
  const voters = Array.from({ length: 64 }, (_, index) => {
    return { id: index + 1, address: `tcp://${'h'.repeat(200)}:${index}` }
  })
  const told = voterAddressesOf(voters) ?? []
  t.true(told.length > 0)
  t.true(JSON.stringify(told).length < 3000)
})

test('a member names both addresses if the list has another one than its own', (t) => {
  const warningOf = (address: string): string | undefined => {
    return addressMismatchOf([{ id: 2, address }], 2, 'tcp://two:2888')
  }
  for (const same of ['tcp://Two.example:2888', 'tcp://10.0.0.2:2888', ''])
    t.is(warningOf(same), undefined, same)
  for (const other of ['tcp://tow:2888', 'tcp://two:2889'])
    t.regex(warningOf(other) ?? '', new RegExp(`runs at tcp://two:2888.* ${other}`))
})

test('a wildcard in the list is neither dialled nor passed on, and its member warns', (t) => {
  const any = 'tcp://0.0.0.0:1'
  const known = new KnownVoters(
    new Map([
      [1, any],
      [2, 'tcp://b:1'],
    ]),
  )
  const voters = [1, 2].map((id) => ({ id, address: 'tcp://[::]:1' }))
  t.deepEqual(known.decided(voters).get(2), ['tcp://b:1'])
  t.deepEqual(known.advertised(voters, 1).voterAddresses, [[2, 'tcp://b:1']])
  for (const address of [any, ''])
    t.regex(addressMismatchOf([{ id: 1, address }], 1, any) ?? '', /Add it again with the address/)
  t.is(addressMismatchOf([{ id: 1, address: 'tcp://a:1' }], 1, any), undefined)
})
