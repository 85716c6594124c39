/** Real members whose fsyncs are slow. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { eventually, temporaryDirectory } from '../../support.js'
import { CAN_COMPILE_SHIM, compileShim } from '../faults/shim.js'
import { listed } from '../listed.js'
import { agreed, Remote, sorted } from '../remote.js'

const test = CAN_COMPILE_SHIM ? ava : ava.skip
const HANG_MS = 240_000
/** No pause of a busy machine may cause an election. */
const PATIENT = { electionTimeout: 30_000 }

function disksIn(t: ExecutionContext) {
  t.timeout(HANG_MS)
  const root = temporaryDirectory(t)
  const shim = compileShim(root) ?? t.fail('the shim does not compile')
  const [slow, hangs] = ['slow', 'hangs'].map((name) => (id: number) => join(root, `${name}-${id}`))
  const envOf = (id: number) => ({
    env: {
      LD_PRELOAD: shim,
      SYNC_IS_SLOW_WHILE: slow!(id),
      SYNC_HANGS_WHILE: hangs!(id),
    },
  })
  return { root, envOf, slow: slow!, hangs: hangs! }
}

test('writes do not wait for the slow disk of the leader, which warns and has a metric', async (t) => {
  const { root, envOf, slow, hangs } = disksIn(t)
  const members = await Promise.all(
    [1, 2, 3].map((id) => Remote.join(t, { ...listed(root, id), ...PATIENT }, envOf(id))),
  )
  const [leader, follower] = await sorted(members)
  const isSlow = async (): Promise<boolean> => {
    await follower!.call('setData', '/', '')
    return (await leader.call('metrics'))['diskSlow'] === 1
  }
  writeFileSync(slow(leader.id), '500\n')
  await eventually('the metric says so', isSlow)
  await eventually('it warns', () =>
    leader.output.includes(`the disk of replica ${leader.id} is slow`),
  )

  // No fsync of the leader ends during these writes.
  writeFileSync(hangs(leader.id), '')
  for (const member of members) await member.call('create', `/${member.id}`, '')
  t.like(await leader.call('status'), { role: 'leading', established: true })

  for (const sign of [hangs, slow]) rmSync(sign(leader.id))
  await eventually('the disk is quick again', async () => !(await isSlow()), HANG_MS)
  t.is(leader.output.split(' is slow').length, 2)
  await agreed(members)
})
