// The stored format of commands.
import test from 'ava'
import { decodeCommands, encodeCommands } from '../../../../lib/recipes/store/key-commands.js'
import { RateLimiter, Store } from '../../../../lib/recipes/index.js'
import { KeyTable } from '../../../../lib/recipes/store/key-table.js'
import { namesIn, scene } from '../support.js'

test('each command keeps its stored format', async (t) => {
  const [zk] = (await scene(t)).sessions
  const store = new Store(zk, '/s')
  const limiter = new RateLimiter(zk, '/l', { limit: 5, interval: 900 })
  await Promise.all([
    store.set('a', 1),
    store.set('b', 2),
    new Store(zk, '/s', { maxKeys: 7 }).set('c', true, { ttl: 50, ifAbsent: true }),
    new Store(zk, '/s', { maxKeys: 7, evict: true }).add('d', 3, { ttl: 60 }),
    new Store(zk, '/s', { evict: true }).add('e'),
    store.touch('a', { ttl: 70 }),
    store.delete('a', { ifVersion: 'v' }),
    store.clear(),
    store.clear(),
    new Store(zk, '/u').update('f', () => 4),
  ])
  await Promise.all([limiter.consume('a', 2), limiter.refund('a'), limiter.reset('a')])
  const expected = {
    '/s': '[["set",["a","b"],[1,2],0,0,0],["set","c","true",50,7,null],["add","d",3,60,-7],["add","e",1,0,-9007199254740991],["touch","a",70],["delete","a","v"],["clear",["",""],[null,null]]]',
    '/u': '[["replace","f",4,0,0,null]]',
    '/l': '[["take","a",2,5,900,2],["refund","a",1],["delete","a",0]]',
  }
  for (const [path, text] of Object.entries(expected)) {
    const { data } = zk.getDataSync(`${path}/${namesIn(zk, path)[0]}`)
    t.is(data.toString().split('"commands":')[1], `${text}}`)
    t.is(JSON.stringify(encodeCommands(decodeCommands(JSON.parse(text) as never))), text)
  }
})

test('the commands of a loader, and its claim, keep their stored format', (t) => {
  const stored = [
    ['claim', ['a', 'b', 'c'], [':1', ':2', ':3'], 50, null],
    ['renew', 'a', ':1', 70],
    ['release', 'b', ':2', 'nothing'],
    ['set', 'c', 4, 0, 0, ':3'],
    ['claim', 'c', ':4', 50, 'other'],
    ['claim', 'a', ':5', 50, null],
  ] as const
  const commands = decodeCommands(stored)
  t.deepEqual(encodeCommands(commands), stored)
  const table = new KeyTable()
  t.deepEqual(table.apply(commands, 1000, 'v'), [true, true, true, true, true, true, false, 70])
  t.is(
    JSON.stringify([...table.snapshot().rows]),
    '[["a",[":1"],1070,301000,"claim"],["c",4,"v",null]]',
  )
})
