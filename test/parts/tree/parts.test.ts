// A multi whose parts can fail alone.
import test from 'ava'
import { Leader, create } from './leader.js'

test('the leader applies each part wholly or not at all, and stops after the wanted choices', (t) => {
  const leader = new Leader()
  const session = leader.openSession()
  const paths = [['/a'], ['/undone', '/a'], ['/a'], ['/b', '/b/c'], ['/d'], ['/unwanted']]
  const parts = { sizes: paths.map(({ length }) => length), firstChoice: 2, wanted: 2 }
  leader.submit(session, {
    kind: 'multi',
    operations: paths.flat().map((path) => create(path)),
    parts,
  })
  leader.commit()
  leader.tree.check()
  t.deepEqual(leader.tree.get('/')!.childNames, ['zookeeper', 'a', 'b', 'd'])
})
