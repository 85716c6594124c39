/** Instances and commands while the secret changes. */
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test from 'ava'
import { vivarium } from '../../parts/cli/support.js'
import { eventually, rootPath, warningsLike } from '../../support.js'
import { Service } from './service.js'

const ONE = { founders: 1, size: 1 }

test('a command with both secrets writes while the leader has only the old one', async (t) => {
  const service = new Service(t)
  const leader = await service.start('a', { ...ONE, secret: 'old secret of the test' })
  await service.start('b', {
    ...ONE,
    secret: 'new secret of the test',
    acceptSecret: 'old secret of the test',
  })
  const at = (name: string): string => join(service.root, name)
  for (const name of ['old', 'new'])
    writeFileSync(at(name), `${name} secret of the test\n`, { mode: 0o600 })
  const files = ['--secret-file', at('new'), '--accept-secret-file', at('old')]
  t.like(await vivarium(['create', '/files', '--dir', at('b'), ...files]), { code: 0 })
  const env = {
    ...process.env,
    VIVARIUM_SECRET: 'new secret of the test',
    VIVARIUM_ACCEPT_SECRET: 'old secret of the test',
  }
  const words = [rootPath('dist/module/cli.js'), 'create', '/variables', '--dir', at('b')]
  await promisify(execFile)(process.execPath, words, { env })
  await leader.sync()
  t.truthy(await leader.exists('/variables'))
  const refused = await vivarium(['create', '/no', '--dir', at('a'), '--secret-file', at('new')])
  t.regex(refused.stderr, /refuse the secret .* --accept-secret-file/)
})

test('an instance with only the new secret is told the way, and joins by it', async (t) => {
  const service = new Service(t)
  await (await service.start('a', { ...ONE, secret: 'old secret of the test' })).create('/kept')
  const warnings = warningsLike(t, /VIVARIUM_ACCEPT_SECRET/)
  void service.start('b', { ...ONE, secret: 'new secret of the test' }).catch(() => undefined)
  await eventually('a warning names the variable', async () => (await warnings()).length > 0)
  const next = await service.start('c', {
    ...ONE,
    secret: 'new secret of the test',
    acceptSecret: 'old secret of the test',
  })
  t.truthy(await next.exists('/kept'))
})
