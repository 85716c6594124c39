/** A primary and its workers refuse each other across the upgrade by restart. */
import { existsSync, readdirSync } from 'node:fs'
import { eventually } from '../../support.js'
import { entryOf, HANG_MS, hasUpgradeStep, otherThan, Service, test } from './service.js'

for (const release of ['old', 'new'] as const)
  for (const way of ['is installed in its place', 'is imported from elsewhere'] as const)
    test(`the ${release} workers stay if the other release ${way}`, async (t) => {
      const [service, other] = [new Service(t), otherThan(release)]
      service.install(release)
      service.writeProgram()
      const { ask } = await service.start(release)
      const before = await ask()
      if (way === 'is installed in its place') service.install(other)
      else service.writeProgram(entryOf(other, 'index'))
      const { code, stderr } = await service.command(release, 'reload', '--dir', service.data)
      t.is(code, 1)
      t.true(stderr.includes('INCOMPATIBLE_RELEASE') && hasUpgradeStep(stderr), stderr)
      t.deepEqual(await ask(), before)
      // The data is still that of the first release, and the service can be reloaded with it.
      service.install(release)
      service.writeProgram()
      t.like(await service.command(release, 'reload', '--dir', service.data), { code: 0 })
      t.is((await ask())[1], 2)
    })

for (const way of ['installed', 'imported'] as const)
  test(`the only worker of an old primary does not come back with ${way} new code`, async (t) => {
    const service = new Service(t)
    service.install('old')
    service.writeProgram()
    const { primary, ask, answers } = await service.start('old')
    const [pid] = await ask()
    if (way === 'installed') service.install('new')
    else service.writeProgram(entryOf('new', 'index'))
    process.kill(pid, 'SIGKILL')
    await eventually('a refusal', () => hasUpgradeStep(primary.stderr), HANG_MS)
    service.install('old')
    service.writeProgram()
    await eventually('an old worker', answers, HANG_MS)
    t.is((await ask())[1], 2)
  })

test('a new primary does not start a program that has the old release', async (t) => {
  for (const way of ['installed', 'imported']) {
    const service = new Service(t)
    if (way === 'installed') service.install('old')
    service.writeProgram(way === 'installed' ? undefined : entryOf('old', 'index'))
    const { primary } = await service.start('new')
    const { code, stderr } = await primary.end(HANG_MS)
    t.is(code, 1)
    t.true(hasUpgradeStep(stderr), stderr)
    const files = existsSync(service.data) ? readdirSync(service.data) : []
    t.notRegex(files.join(), /\.db|ensemble/)
  }
})
