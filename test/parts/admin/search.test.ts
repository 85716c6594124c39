// The console's search, and what it says about the end of a znode.
import test from 'ava'
import { admin } from '../../../lib/admin/index.js'
import { world } from '../testing/support.js'
import { ask } from './support.js'

test('a search finds paths and data in any letter case, but nothing that the session may not read', async (t) => {
  const zk = await (await world(t, { size: 1 })).join(1)
  const handler = admin(zk)
  t.teardown(() => handler.close())
  const acl = [{ perms: 4, scheme: 'world', id: 'anyone' }]
  await zk.create('/a', `${'x'.repeat(99)}Ärger (1.5)`)
  await zk.create('/b', 'ärger (105)')
  await zk.create('/ärger (1.5)')
  await zk.create('/hidden', 'ärger (1.5)', { acl })
  await zk.create('/hidden/ärger (1.5)')
  const search = async (rest: string): Promise<unknown> =>
    JSON.parse(
      (await ask(handler, `/api/search?text=${encodeURIComponent('äRGER (1.')}${rest}`)).body,
    )
  const first = { path: '/a', excerpt: [`…${'x'.repeat(60)}`, 'Ärger (1.', '5)'] }
  t.deepEqual(await search(''), { total: 2, matches: [first, { path: '/ärger (1.5)' }] })
  t.deepEqual(await search('&limit=1'), { total: 2, matches: [first] })
  t.is((await ask(handler, '/api/search?text=')).status, 400)
})

test('the report of a znode has its time to live, and says if it is a container', async (t) => {
  const zk = await (await world(t, { size: 1 })).join(1)
  const handler = admin(zk)
  t.teardown(() => handler.close())
  await zk.create('/short', '', { ttl: 654_321 })
  await zk.create('/box', '', { container: true })
  const report = async (path: string): Promise<unknown> =>
    JSON.parse((await ask(handler, `/api/znode?path=${path}`)).body)
  t.like(await report('/short'), { ttl: 654_321, isContainer: undefined })
  t.like(await report('/box'), { ttl: undefined, isContainer: true })
  t.like(await report('/'), { ttl: undefined, isContainer: undefined })
})
