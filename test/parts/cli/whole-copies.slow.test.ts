// A backup, an export or an import is whole and current, or it fails and destroys nothing.
import { cpSync, readFileSync, readdirSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { backup } from '../../../lib/admin/index.js'
import { join, open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { listed } from '../../system/listed.js'
import { vivarium } from './support.js'

async function start(t: ExecutionContext): Promise<{ shared: Shared; dir: string }> {
  const dir = temporaryDirectory(t)
  const shared = await open({ dir, timeout: 60_000 })
  t.teardown(() => shared.zk.close({ timeout: 0 }))
  return { shared, dir }
}

async function exportOf(t: ExecutionContext, dir: string, path: string): Promise<string> {
  const { code, stdout, stderr } = await vivarium(['export', '--dir', dir, path])
  t.is(code, 0, stderr)
  return stdout
}

test.serial('an imported store has its keys, which expire at their original times', async (t) => {
  const [from, to] = [await start(t), await start(t)]
  const [store, copy] = [from.shared.store('links'), to.shared.store('links')]
  const large = ['a', 'b', 'c', 'd', 'e'].map((key) => [key, key.repeat(100_000)] as const)
  for (const [key, value] of large) await store.set(key, value)
  await store.set('lasting', 1, { ttl: 3_600_000 })
  await store.update('lasting', () => 2)
  await store.set('short', 1, { ttl: 5000 })
  const file = await exportOf(t, from.dir, '/stores')
  t.is(await copy.get('lasting'), undefined)
  await eventually('the key expires', async () => !(await store.has('short')), 30_000)
  await delay(100)
  for (const _ of ['first', 'repeated'])
    t.like(await vivarium(['import', '--dir', to.dir, '/stores'], file), { code: 0 })
  t.deepEqual([await copy.get('short'), await copy.get('lasting')], [undefined, 2])
  for (const [key, value] of large) t.true((await copy.get(key)) === value)
  await copy.set('lasting', 3)
  t.is(await copy.get('lasting'), 3)
})

test.serial(
  'a whole service is imported into a new one, where its limits still hold',
  async (t) => {
    const [from, to] = [await start(t), await start(t)]
    const limitOf = ({ shared }: typeof from) =>
      shared.limit('logins', { limit: 1, interval: 3_600_000 })
    await limitOf(from).consume('ann')
    await from.shared.lock('payouts', () => undefined)
    await from.shared.queue('mails').put('hello', { delay: 3_600_000 })
    await from.shared.zk.delete(await from.shared.zk.create('/gone'))
    const file = await exportOf(t, from.dir, '/')
    const { code, stderr } = await vivarium(['import', '--dir', to.dir, '/'], file)
    t.is(code, 0, stderr)
    t.like(await limitOf(to).consume('ann'), { allowed: false })
    t.like(await limitOf(to).consume('bob'), { allowed: true })
  },
)

test.serial('an import overwrites neither the keys of a store nor a job', async (t) => {
  const [from, to] = [await start(t), await start(t)]
  for (const [{ shared }, owner] of [
    [from, 'ann'],
    [to, 'bob'],
  ] as const) {
    await shared.store('carts').set(owner, 1)
    await shared.zk.createPath('/q/items')
    await shared.zk.create('/q/items/item-0100-0000000000', owner)
  }
  for (const path of ['/stores/carts', '/q']) {
    const [file, before] = [await exportOf(t, from.dir, path), await exportOf(t, to.dir, path)]
    const { code, stderr } = await vivarium(['import', '--plain', '--dir', to.dir, path], file)
    t.is(code, 1)
    t.regex(stderr, /NOT_EMPTY.* under a new name/)
    t.is(await exportOf(t, to.dir, path), before)
  }
})

test.serial('a backup replaces only a backup of the same ensemble', async (t) => {
  const [one, other] = [await start(t), await start(t)]
  const folder = temporaryDirectory(t)
  const file = pathOf(folder, 'nightly')
  for (const _ of ['first', 'second']) await backup(one.dir, file)
  const bytes = readFileSync(file)
  for (const isStopped of [false, true]) {
    if (isStopped) await other.shared.close()
    await t.throwsAsync(backup(other.dir, file), { code: 'STORAGE', message: /of the ensemble/ })
    t.deepEqual([readFileSync(file), readdirSync(folder)], [bytes, ['nightly']])
  }
})

test.serial('the files of a stopped replica do not replace a newer backup', async (t) => {
  const { shared, dir } = await start(t)
  const [stale, folder] = [temporaryDirectory(t), temporaryDirectory(t)]
  const file = pathOf(folder, 'nightly')
  await shared.close()
  cpSync(dir, stale, { recursive: true })
  for (const _ of ['first', 'repeated']) await backup(stale, file)
  const zk = await join({ dir })
  await zk.create('/order', 'paid')
  await zk.close()
  await backup(dir, file)
  const bytes = readFileSync(file)
  await t.throwsAsync(backup(stale, file), { code: 'STORAGE', message: /has newer data/ })
  t.deepEqual([readFileSync(file), readdirSync(folder)], [bytes, ['nightly']])
})

test.serial('a running member is copied only while it can sync with a leader', async (t) => {
  const root = temporaryDirectory(t)
  const [file, { dir }] = [pathOf(root, 'nightly'), listed(root, 1)]
  const [zk, ...others] = await Promise.all([1, 2, 3].map((id) => join(listed(root, id))))
  for (const each of [zk!, ...others]) t.teardown(() => each.close({ timeout: 0 }))
  await others[0]!.create('/order', 'paid')
  t.regex(await exportOf(t, dir, '/order'), /paid/)
  await Promise.all(others.map((each) => each.close({ timeout: 0 })))
  for (const from of [dir, zk!])
    await t.throwsAsync(backup(from, file, { timeout: 2000 }), { code: 'CONNECTION_LOSS' })
  const { stdout, stderr } = await vivarium(['export', '--dir', dir, '--timeout', '3s', '/'])
  t.is(stdout, '')
  t.regex(stderr, /could not sync with a leader/)
  const waiting = backup(dir, file, { timeout: 60_000 })
  const returned = await join(listed(root, 2))
  t.teardown(() => returned.close({ timeout: 0 }))
  t.like(await waiting, { isStopped: false })
})
