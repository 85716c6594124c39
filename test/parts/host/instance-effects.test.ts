/** The lookups, probes, restores and revivals that a host runs for an instance. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { Tree } from '../../../lib/core/tree/tree.js'
import { HostInstance } from '../../../lib/shell/host/host-instance.js'
import { writeBackupSync } from '../../../lib/shell/storage/backup-file.js'
import { eventually, temporaryDirectory } from '../../support.js'

/** `told` has the inputs of the replica, and the arguments of all other calls. */
function scene(options: object = {}) {
  const told: unknown[] = []
  const tell = (...args: unknown[]) => void told.push(...args)
  const transport = { setPeers: tell, probe: async () => ({ failure: 'refused' }) }
  const instance = new HostInstance({ warn: tell, ...options }, transport as never, tell, tell)
  const execute = async (effect: Parameters<HostInstance['execute']>[0]) => {
    instance.execute(effect)
    await eventually('the effect has a result', () => told.length > 0)
    return told.splice(0)
  }
  return { instance, told, execute }
}

test('the result of each effect of an instance reaches its replica', async (t) => {
  const { execute } = scene({ lookUp: async () => ['a'] })
  t.deepEqual(await execute({ kind: 'lookUp' }), [{ kind: 'listed', addresses: ['a'] }])
  t.deepEqual(await execute({ kind: 'probe', address: 'a' }), [
    { kind: 'descriptor', address: 'a', descriptor: undefined, failure: 'refused' },
  ])
  t.deepEqual(await execute({ kind: 'dial', peers: new Map([[1, 'a']]) }), [new Map([[1, ['a']]])])
  t.deepEqual(await execute({ kind: 'warn', text: 'b' }), ['b'])
  const failing = scene({ lookUp: () => Promise.reject(new Error('down')) })
  t.deepEqual(await failing.execute({ kind: 'lookUp' }), [
    { kind: 'listed', addresses: [], failure: 'down' },
  ])
})

test('a hand-over and a revival are requested once, and end with the replica', async (t) => {
  for (const isClosed of [false, true]) {
    const { instance, told } = scene()
    const calls = [instance.leave(), instance.leave(), instance.revive(), instance.revive()]
    if (isClosed) instance.close()
    else {
      instance.execute({ kind: 'left' })
      instance.execute({ kind: 'revived', refusal: 'no' })
    }
    const refusals = [isClosed ? 'it has ended' : 'no', 'it is being revived already']
    t.deepEqual(await Promise.all(calls), [undefined, undefined, ...refusals])
    t.deepEqual(told, [{ kind: 'leave' }, { kind: 'revive' }])
  }
  const { instance, told } = scene()
  instance.close()
  t.deepEqual(
    [await instance.revive(), await instance.leave(), told],
    ['it has ended', undefined, []],
  )
})

test('a backup of the archive is verified, and its copy deleted', async (t) => {
  const file = join(temporaryDirectory(t), 'copy')
  const resultOf = (answer: object) =>
    scene({ askArchive: async () => answer }).execute({ kind: 'askArchive', isFirst: true })
  const restore = (zxid: number, digest: number) => {
    const origin = { clusterId: 'c', voterIds: [1], time: 0 }
    writeBackupSync(file, [
      { kind: 'about', origin },
      { kind: 'end', end: { zxid, digest } },
    ])
    return resultOf({ kind: 'restore', file, epoch: 3 })
  }
  t.deepEqual(await resultOf({ kind: 'empty' }), [{ kind: 'archive', verdict: { kind: 'empty' } }])
  t.deepEqual(await resultOf({ kind: 'fail', code: 'STORAGE', reason: 'a' }), ['STORAGE', 'a'])
  const { digest } = new Tree()
  t.like(await restore(0, digest), [{ kind: 'archive', verdict: { kind: 'restored', epoch: 3 } }])
  const reason = `the archive's newest backup cannot be restored: ${file} is damaged: the restored state does not match the digest stored in the backup`
  t.deepEqual(await restore(1, digest), ['DAMAGED', reason])
  t.deepEqual(await restore(0, digest + 1), ['DAMAGED', reason])
  t.false(existsSync(file))
})
