/** Instances of the last release beside those of today. */
import type { join } from '../../../lib/app/join/join.js'
import { TODAY } from '../releases/builds.js'
import type { Build } from '../releases/builds.js'
import { LAST, test } from '../releases/test.js'
import { Service, votersAre } from './service.js'

async function joinOf({ library }: Build): Promise<typeof join> {
  return ((await import(`${library}app/join/join.js`)) as { join: typeof join }).join
}

test('rollouts from the last release and back keep the ensemble, with new disks and with the old ones', async (t) => {
  const service = new Service(t)
  service.joinBy = await joinOf(LAST)
  const running = await service.startAll('0-0 0-1 0-2')
  await running[0]!.create('/kept', '')
  const rounds = [
    [TODAY, true],
    [LAST, false],
    [TODAY, false],
    [LAST, true],
  ] as const
  let disks = 0
  for (const [round, [build, keepsDisks]] of rounds.entries()) {
    service.joinBy = await joinOf(build)
    if (!keepsDisks) disks += 1
    for (const [index, old] of running.entries()) {
      if (keepsDisks) await old.drain({ timeout: 60_000 })
      const next = await service.start(`${disks}-${index}`)
      t.true(await old.drain({ timeout: 60_000 }))
      running[index] = next
      await votersAre(next, running)
      await next.create(`/kept/${round}-${index}`, '')
    }
  }
  t.is((await running[2]!.getData('/kept')).stat.numChildren, 3 * rounds.length)
})
