/** The list of voters has the format of ZooKeeper's dynamic configuration. */
import test from 'ava'
import {
  addressRefusalOf,
  decodeVoterList,
  encodeVoterList,
  isListedObserver,
  parseServer,
  parseVoter,
} from '../../../lib/core/protocol/voter-list.js'

test('a list is read as it was written', (t) => {
  const voters = [
    { id: 1, address: 'tcp://10.0.0.1:2888', client: '10.0.0.1:2181' },
    { id: 2, address: 'tcp://[::1]:2888' },
    { id: 3, address: 'unix:/run/a b/3.sock', client: '2181' },
    { id: 65_535, address: '' },
  ]
  const data = encodeVoterList(voters, 0x1_0000_0003)
  t.deepEqual(new TextDecoder().decode(data).split('\n'), [
    'server.1=10.0.0.1:2888:3888:participant;10.0.0.1:2181',
    'server.2=[::1]:2888:3888:participant',
    'server.3=unix:/run/a b/3.sock:participant;2181',
    'server.65535=:participant',
    'version=100000003',
  ])
  t.deepEqual(decodeVoterList(data), voters)
})

test('a list that ZooKeeper’s tools have written is understood', (t) => {
  t.deepEqual(parseVoter('server.5=host:2888:3888:participant;0.0.0.0:2181'), {
    id: 5,
    address: 'tcp://host:2888',
    client: '0.0.0.0:2181',
  })
  t.deepEqual(parseVoter(' server.5=host:2888:3888 '), { id: 5, address: 'tcp://host:2888' })
  const wrong = [
    '',
    'version=1',
    'server.0=host:1:1',
    'server.70000=host:1:1',
    'server.1=host:1',
    'server.1=host:0:1',
    'server.1=host:1:70000',
    'server.1=host:1:1:observer',
    'server.1=host:1:1;x',
    'server.1=host:1:1;1;2',
    'server.1=:1:1',
    'server.65536=host:1:1',
    '#server.1=host:1:1',
    'server.1=a host:1:1',
    'server.1=host:1:1:voter',
    'server.1=host:1:1;a host:1',
    'server.1=host:1:1;1x',
    'server.1=xunix:/a',
  ]
  for (const line of wrong) t.is(parseVoter(line), undefined, line)
})

test('text that is no list gives no voters', (t) => {
  t.deepEqual(decodeVoterList(undefined), [])
  t.deepEqual(decodeVoterList(new Uint8Array([255, 0, 10, 61])), [])
})

test('the two ports of a listed server differ, and a given second port stays', (t) => {
  const lines = ['a:65535:65535:participant', 'b:1:1:participant', 'c:7:8:observer;0.0.0.0:9']
  const servers = lines.flatMap((line, at) => parseServer(`server.${at + 1}=${line}`) ?? [])
  const data = encodeVoterList(servers, 1)
  t.deepEqual(new TextDecoder().decode(data).split('\n').slice(0, -1), [
    'server.1=a:65535:64535:participant',
    'server.2=b:1:1001:participant',
    'server.3=c:7:8:observer;0.0.0.0:9',
  ])
  t.deepEqual(decodeVoterList(data), [
    { id: 1, address: 'tcp://a:65535' },
    { id: 2, address: 'tcp://b:1' },
  ])
  t.is(parseServer('server.1=unix:/a:observer'), undefined)
})

test('a line may have spaces around its parts, any letter case, and an IPv6 host for clients', (t) => {
  t.deepEqual(parseServer('server.1=[fe80::A]:1:64535:Observer ; [::1]:0'), {
    id: 1,
    address: 'tcp://[fe80::A]:1',
    electionPort: 64_535,
    isObserver: true,
    client: '[::1]:0',
  })
})

test('an observer is listed only by a change of the members, not by a write of a client', (t) => {
  const data = new TextEncoder().encode('server.1=a:1:2\nserver.2=b:1:2:observer')
  const listed = (version: number) =>
    [1, 2, 3].filter((id) => isListedObserver(id, { data, stat: { version } }))
  t.deepEqual([listed(-1), listed(1)], [[2], []])
})

test('the refusal of an address names both of its causes, and the way to move a member', (t) => {
  t.is(
    addressRefusalOf({ id: 2, address: 'tcp://b:1' }),
    'member 2 runs at another address than tcp://b:1, or there are 64 voters already. To move a member, end it or start it at the new address first',
  )
})
