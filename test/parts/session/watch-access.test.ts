/**
 * Sessions get no events about znodes that they may not read (CVE-2024-23944). Such an event still
 * ends a one-shot watch.
 */
import test from 'ava'
import type { WatchEvent } from '../../../lib/core/protocol/watch-event.js'
import { acl } from '../../../lib/app/api/acl.js'
import type { Session } from '../../../lib/app/session/session.js'
import { openScene } from './fake-replica.js'
import type { OpenScene } from './fake-replica.js'

interface Parties extends OpenScene {
  readonly owner: Session
  /** The events that the session's listener got. */
  readonly heard: string[]
  readonly listener: (event: WatchEvent) => void
}

/** `owner` may read the znodes that it creates with `acl.creatorAll`; `session` may not. */
async function parties(): Promise<Parties> {
  const opened = await openScene()
  const owner = await opened.handle.openSession()
  await owner.addAuth('digest', 'ann:secret')
  const heard: string[] = []
  const listener = (event: WatchEvent): void => void heard.push(`${event.type} ${event.path}`)
  return { ...opened, owner, heard, listener }
}

const SECRET = { acl: acl.creatorAll }

test('a recursive watch gets only events of znodes that its session may read', async (t) => {
  const { session, owner, heard, listener } = await parties()
  await session.addWatch('/', 'persistentRecursive', listener)
  await owner.create('/secret', 'x', SECRET)
  await owner.create('/open', 'x')
  await owner.setData('/secret', 'y')
  await owner.create('/secret/open', 'x')
  await owner.delete('/secret/open')
  await owner.delete('/secret')
  t.deepEqual(heard, ['NodeCreated /open', 'NodeCreated /secret/open', 'NodeDeleted /secret/open'])
  await session.addAuth('digest', 'ann:secret')
  await owner.create('/secret', 'x', SECRET)
  t.is(heard.at(-1), 'NodeCreated /secret', 'from now on it may')
})

test('the ACL of the parent decides about events for its children', async (t) => {
  const { session, owner, heard, listener } = await parties()
  await owner.create('/p')
  await session.getChildren('/p', { watch: listener })
  await owner.create('/p/secret', 'x', SECRET)
  t.deepEqual(heard, ['NodeChildrenChanged /p'], 'that there is a child is the parent’s to tell')
  await session.addWatch('/p', 'persistent', listener)
  await owner.setACL('/p', acl.creatorAll)
  await owner.create('/p/open', 'x')
  t.is(heard.length, 1)
})

test('a withheld event uses up a one-shot watch', async (t) => {
  const { session, owner, heard, listener, view } = await parties()
  await session.exists('/secret', { watch: listener })
  await owner.create('/secret', 'x', SECRET)
  t.is(view.localState.watches.size, 0)
  await owner.setACL('/secret', acl.open)
  await owner.setData('/secret', 'y')
  t.deepEqual(heard, [])
})

test('an iterator gets only events of znodes that its session may read', async (t) => {
  const { session, owner } = await parties()
  const iterator = session.watch('/', { recursive: true })
  await owner.create('/secret', 'x', SECRET)
  await owner.create('/open')
  t.is((await iterator.next()).value?.path, '/open')
})

test('after a snapshot the former ACL decides about a deletion, and the present ACL about other events', async (t) => {
  const { session, owner, heard, listener, replica } = await parties()
  await owner.create('/goes', 'x', SECRET)
  await owner.create('/closes', 'x')
  await session.addWatch('/', 'persistentRecursive', listener)
  replica.holdsTxns = true
  const writes = [
    owner.delete('/goes'),
    owner.create('/comes', 'x', SECRET),
    owner.setACL('/closes', acl.creatorAll),
    owner.setData('/closes', 'y'),
    owner.create('/open', 'x'),
  ]
  await new Promise(setImmediate)
  replica.snapshot()
  await Promise.all(writes)
  t.deepEqual(heard, ['NodeCreated /open'])
})

test('a repaired divergence reveals no znodes without permission', async (t) => {
  const { session, owner, heard, listener, replica } = await parties()
  await session.addWatch('/', 'persistentRecursive', listener)
  replica.holdsTxns = true
  void owner.create('/secret', 'x', SECRET)
  await new Promise(setImmediate)
  replica.deliverCorrupted()
  replica.snapshot()
  t.deepEqual(heard, [])
})

test('recursive and persistent watches get all changes of a snapshot', async (t) => {
  const { session, owner, heard, listener, replica } = await parties()
  await owner.create('/p')
  await owner.create('/p/gone')
  await owner.create('/p/again', 'old')
  await owner.create('/p/set', 'old')
  await session.addWatch('/p', 'persistentRecursive', listener)
  const direct: string[] = []
  await session.addWatch('/p', 'persistent', ({ type }) => direct.push(type))
  const iterator = session.watch('/p', { recursive: true })
  replica.holdsTxns = true
  const writes = [
    owner.delete('/p/gone'),
    owner.delete('/p/again'),
    owner.create('/p/again', 'new'),
    owner.setData('/p/set', 'new'),
    owner.create('/p/new'),
    owner.setData('/p', 'new'),
  ]
  await new Promise(setImmediate)
  replica.snapshot()
  await Promise.all(writes)
  const expected = [
    'NodeDeleted /p/again',
    'NodeDeleted /p/gone',
    'NodeCreated /p/again',
    'NodeDataChanged /p/set',
    'NodeCreated /p/new',
    'NodeDataChanged /p',
  ]
  t.deepEqual(heard.toSorted(), expected.toSorted())
  t.deepEqual(direct.toSorted(), ['NodeChildrenChanged', 'NodeDataChanged'])
  const buffered: string[] = []
  for (const _ of expected) {
    const { value } = await iterator.next()
    buffered.push(`${value?.type} ${value?.path}`)
  }
  t.deepEqual(buffered, heard)
  replica.holdsTxns = false
  await owner.delete('/p/new')
  t.is(heard.at(-1), 'NodeDeleted /p/new', 'and they go on')
})
