/** An address for listening, such as 0.0.0.0, never gets into the list of members. */
import test from 'ava'
import { CONFIG_PATH, serversIn } from '../../../lib/core/protocol/voter-list.js'
import { hasWildcard } from '../../../lib/core/protocol/wildcard.js'
import { Cluster } from './cluster.js'
import { Operator } from './operator.js'

const ANY = 'tcp://0.0.0.0:2888'
const real = (id: number): string => `tcp://10.0.0.${id}:2888`
const ownIsWildcard = (own: number, id: number): string => (own === id ? ANY : real(id))

/** @param addressOf The address that the member `own` has for the member `id`; '' for none. */
function begin(
  size: number,
  observers: number,
  addressOf: (own: number, id: number) => string,
): { cluster: Cluster; operator: Operator; listed: () => string[] } {
  const cluster = new Cluster(size, {}, observers)
  const voters = cluster.nodes.slice(0, size).map(({ id }) => id)
  for (const node of cluster.nodes) {
    node.address = addressOf(node.id, node.id)
    node.addresses = new Map(voters.map((id) => [id, addressOf(node.id, id)]))
  }
  cluster.start(...cluster.nodes.map(({ id }) => id))
  cluster.run(2000)
  const { leader } = cluster
  const listed = (): string[] =>
    serversIn(leader?.replica?.loaded?.tree.get(CONFIG_PATH)).map(({ address }) => address)
  return { cluster, operator: new Operator(cluster, leader!.id), listed }
}

test('every spelling of a wildcard is recognized, and no other host', (t) => {
  for (const host of ['0.0.0.0', '0', '[::]', '[::0]', '[0:0:0:0:0:0:0:0]', '[::0.0.0.0]'])
    t.true(hasWildcard(`tcp://${host}:1`), host)
  for (const host of ['10.0.0.0', '0.0.0.1', '[::1]', '[100::]', '0.example'])
    t.false(hasWildcard(`tcp://${host}:1`), host)
  t.false(hasWildcard('unix:/0:0'))
})

test('a leader that listens at a wildcard is listed at the address that the others dial', (t) => {
  const { cluster, operator, listed } = begin(3, 0, ownIsWildcard)
  t.is(cluster.leader?.id, 3)
  t.is(operator.ask({ remove: 1 }), 'ok')
  t.deepEqual(listed(), [real(2), real(3)])
})

test('a loopback address counts only if no voter knows another one', (t) => {
  for (const neighbor of [1, 2]) {
    const { operator, listed } = begin(3, 0, (own, id) =>
      own === neighbor && id === 3 ? 'tcp://127.0.0.1:2888' : ownIsWildcard(own, id),
    )
    t.is(operator.add(1, real(1)), 'ok')
    t.deepEqual(listed(), [1, 2, 3].map(real))
  }
})

test('a member that announces a wildcard can be added, and tells the only voter its address', (t) => {
  const { operator, listed } = begin(1, 1, ownIsWildcard)
  t.is(operator.add(2, real(2)), 'ok')
  t.deepEqual(listed(), [real(1), real(2)])
})

test('a wildcard in a request keeps the known host', (t) => {
  const { cluster, operator, listed } = begin(3, 0, ownIsWildcard)
  t.is(operator.add(1, ANY), 'ok')
  t.is(operator.add(2, 'tcp://[::]:2999'), 'BAD_ARGUMENTS', 'it runs at another port')
  cluster.kill(2)
  cluster.run(2000)
  t.is(operator.add(2, 'tcp://[::]:2999'), 'ok')
  t.is(operator.ask({ add: { id: 9, address: ANY, isObserver: true } }), 'ok')
  t.deepEqual(listed(), [real(1), 'tcp://10.0.0.2:2999', real(3), ANY])
})

test('members of one machine that all dial wildcards are listed at the loopback address', (t) => {
  const { operator, listed } = begin(3, 0, (_, id) => `tcp://0.0.0.0:${id}`)
  t.is(operator.ask({ remove: 1 }), 'ok')
  t.deepEqual(listed(), ['tcp://127.0.0.1:2', 'tcp://127.0.0.1:3'])
})

test("if nobody knows the leader's address, it has none until it is added again", (t) => {
  const { operator, listed } = begin(3, 0, (own, id) =>
    own !== 3 && id === 3 ? '' : ownIsWildcard(own, id),
  )
  t.is(operator.ask({ remove: 1 }), 'ok')
  t.deepEqual(listed(), [real(2), ''])
  t.is(operator.add(3, real(3)), 'ok')
  t.deepEqual(listed(), [real(2), real(3)])
})
