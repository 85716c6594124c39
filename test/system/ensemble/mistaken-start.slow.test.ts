/**
 * Mistakes of an operator must neither split a shared directory into two ensembles nor lock its
 * processes out.
 */
import { renameSync, rmSync } from 'node:fs'
import { relative } from 'node:path'
import test from 'ava'
import { sizeOf } from '../../../lib/shell/directory/ensemble-file.js'
import { join } from '../../../lib/index.js'
import type { JoinOptions } from '../../../lib/index.js'
import { digestIdentity } from '../../../lib/app/api/auth.js'
import { addressIn, listed } from '../listed.js'
import { Remote } from '../remote.js'
import { codeOf, temporaryDirectory } from '../../support.js'

async function joinAndClose(options: JoinOptions): Promise<void> {
  await (await join(options)).close()
}

function onlyMember(dir: string, id: number): JoinOptions {
  const listen = `unix:${dir}/member.sock`
  return { dir, id, listen, peers: { [id]: listen } }
}

test('a database that a listed member left in a shared directory does not become a second leader', async (t) => {
  const dir = temporaryDirectory(t)
  await joinAndClose({ dir })
  // Earlier releases let this member start in the shared directory itself.
  const own = temporaryDirectory(t)
  await joinAndClose(onlyMember(own, 2))
  renameSync(`${own}/2.db`, `${dir}/2.db`)
  await Remote.join(t, { dir })
  await t.throwsAsync(joinAndClose({ dir }), { code: 'FOREIGN_REPLICA', message: /2\.db/ })
})

test('a refused start neither deletes the size of a directory nor records a wrong one', async (t) => {
  const dir = temporaryDirectory(t)
  const remotes = await Promise.all([1, 2, 3].map(() => Remote.join(t, { dir, size: 3 })))
  await Promise.all(remotes.map((remote) => remote.kill()))
  t.is(await codeOf(joinAndClose(onlyMember(dir, 1))), 'FOREIGN_REPLICA')
  t.is(sizeOf(dir), 3)
  rmSync(`${dir}/ensemble.json`)
  t.is(await codeOf(joinAndClose({ dir })), 'FOREIGN_REPLICA')
  t.is(sizeOf(dir), undefined)
})

test('an observer with an empty database and a wrong size does not record that size', async (t) => {
  const dir = temporaryDirectory(t)
  const observer = { dir, observer: true, readWithoutLeader: true }
  await (await join({ ...observer, size: 3 })).close({ timeout: 0 })
  const remotes = await Promise.all([1, 2, 3].map(() => Remote.join(t, { dir, size: 3 })))
  await Promise.all(remotes.map((remote) => remote.kill()))
  rmSync(`${dir}/ensemble.json`)
  const wrong = join({ ...observer, size: 5 }).then((zk) => zk.close({ timeout: 0 }))
  t.is(await codeOf(wrong), 'FOREIGN_REPLICA')
  t.is(sizeOf(dir), undefined)
})

test('writing `/zookeeper/config` does not change the voters', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir, superDigest: digestIdentity('super', 'test').id })
  t.teardown(() => zk.close())
  await zk.addAuth('digest', 'super:test')
  await zk.setData('/zookeeper/config', 'server.1=:participant\nserver.2=:participant')
  await zk.sync()
  t.is(sizeOf(dir), 1)
  await zk.replica.reconfigure({ size: 2 })
  t.is(await codeOf(zk.setData('/zookeeper/config', 'server.1=:participant')), 'BAD_ARGUMENTS')
  t.is(sizeOf(dir), 2)
})

test('a listed member ends the sharing of a directory only if no process shares it any more', async (t) => {
  const dir = temporaryDirectory(t)
  const sharing = await Remote.join(t, { dir })
  await joinAndClose(onlyMember(dir, 9))
  t.is(sizeOf(dir), 1)
  await sharing.kill()
  await joinAndClose(onlyMember(dir, 1))
  t.is(sizeOf(dir), undefined)
})

test('the database of an only voter does not lead alone in a directory of three voters', async (t) => {
  const dir = temporaryDirectory(t)
  await joinAndClose(onlyMember(dir, 1))
  t.is(await codeOf(joinAndClose({ dir, size: 3 })), 'FOREIGN_REPLICA')
  await t.notThrowsAsync(joinAndClose({ dir }))
})

test('a listed member that finds no leader leaves the directory shared', async (t) => {
  const dir = temporaryDirectory(t)
  await joinAndClose({ dir })
  const peers = { 8: `unix:${dir}/a.sock`, 9: `unix:${dir}/b.sock` }
  const zk = await join({ dir, id: 9, listen: peers[9], peers, readWithoutLeader: true })
  await zk.close({ timeout: 0 })
  t.is(sizeOf(dir), 1)
})

test('the empty database of a start with a wrong id blocks no process of a shared directory', async (t) => {
  const dir = temporaryDirectory(t)
  await joinAndClose({ dir })
  const peers = { 1: `unix:${dir}/a.sock`, 2: `unix:${dir}/b.sock` }
  await (
    await join({ dir, id: 2, listen: peers[2], peers, readWithoutLeader: true })
  ).close({ timeout: 0 })
  await Remote.join(t, { dir })
  await t.notThrowsAsync(joinAndClose({ dir }))
})

test('a first start with a wrong list is corrected by its advice', async (t) => {
  const base = temporaryDirectory(t)
  const first = listed(base, 1)
  const peers = { 1: addressIn(base, 1), 2: addressIn(base, 2) }
  await (await join({ ...first, peers, readWithoutLeader: true })).close({ timeout: 0 })
  const message = /shows neither a log nor a snapshot on any member, move the directory aside/
  await t.throwsAsync(joinAndClose(first), { code: 'FOREIGN_REPLICA', message })
  renameSync(first.dir, `${first.dir}.aside`)
  const members = await Promise.all([1, 2, 3].map((id) => Remote.join(t, listed(base, id))))
  for (const member of members) t.deepEqual((await member.call('status')).voters, [1, 2, 3])
})

test('a member with a relative socket path stays in the list after a change', async (t) => {
  const dir = temporaryDirectory(t)
  const listen = `unix:${relative('.', dir)}/a.sock`
  const zk = await join({ dir, id: 1, listen, peers: { 1: listen } })
  t.teardown(() => zk.close())
  t.deepEqual(await zk.replica.reconfigure({ remove: [2] }), [
    { id: 1, address: `unix:${dir}/a.sock` },
  ])
})
