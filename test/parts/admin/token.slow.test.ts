// The console always needs a token. Without the option, the data directory has it.
import { execFile } from 'node:child_process'
import { chmodSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import { promisify } from 'node:util'
import ava from 'ava'
import { admin } from '../../../lib/admin/index.js'
import type { AdminHandler } from '../../../lib/admin/index.js'
import { join } from '../../../lib/index.js'
import { HAS_FILE_MODES } from '../../../lib/shell/platform/system.js'
import { temporaryDirectory, warningsLike } from '../../support.js'
import { vivarium } from '../cli/support.js'
import { world } from '../testing/support.js'
import { ask } from './support.js'

const test = ava.serial

async function statusWith(handler: AdminHandler, token: string): Promise<number | undefined> {
  return (await ask(handler, '/status', { headers: { authorization: `Bearer ${token}` } })).status
}

test('without the option, a local client needs the token that the command prints', async (t) => {
  const dir = temporaryDirectory(t)
  await using zk = await join({ dir })
  t.like(await vivarium(['console', '--dir', dir]), { code: 1, stdout: '' })
  const handler = admin(zk)
  t.teardown(() => handler.close())
  const { stdout } = await vivarium(['console', '--dir', dir, 'https://ops.test/v/'])
  const [, token = ''] = /^https:\/\/ops\.test\/v\/#token=([\da-f]{48})\n$/.exec(stdout) ?? []
  t.deepEqual([await statusWith(handler, token), await statusWith(handler, 'other')], [200, 401])
  for (const url of ['/status', '/api/znode?path=/']) t.is((await ask(handler, url)).status, 401)
  for (const url of ['/', '/livez', '/readyz', '/metrics'])
    t.is((await ask(handler, url)).status, 200)
  if (HAS_FILE_MODES) t.is(statSync(pathOf(dir, 'console.token')).mode & 0o777, 0o600)
  t.is((await vivarium(['console', '--dir', dir, 'localhost:9464'])).code, 2)
})

test('an empty file admits nobody, and a deleted one is replaced', async (t) => {
  const dir = temporaryDirectory(t)
  const file = pathOf(dir, 'console.token')
  await using zk = await join({ dir })
  const handler = admin(zk)
  t.teardown(() => handler.close())
  const old = readFileSync(file, 'utf8').trim()
  const warnings = warningsLike(t, /console\.token is empty/)
  writeFileSync(file, '\n')
  t.deepEqual([await statusWith(handler, ''), await statusWith(handler, old)], [403, 403])
  t.is((await warnings()).length, 1)
  rmSync(file)
  t.is(await statusWith(handler, old), 401)
  for (const path of [dir, file]) chmodSync(path, 0o755)
  t.is(await statusWith(handler, readFileSync(file, 'utf8').trim()), 200)
  if (HAS_FILE_MODES) t.is(statSync(file).mode & 0o077, 0)
})

test('processes that start at once get the same token', async (t) => {
  const base = temporaryDirectory(t)
  const module = new URL('../../../lib/app/tools/token-file.js', import.meta.url).href
  const program = `
    import { mkdirSync } from 'node:fs'
    import { ensureToken } from '${module}'
    for (let round = 0; round < 200; round += 1) {
      const dir = ${JSON.stringify(base)} + '/' + round
      mkdirSync(dir, { recursive: true })
      console.log(ensureToken(dir))
    }`
  const run = () => promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  const outputs = await Promise.all([1, 2, 3].map(async () => (await run()).stdout))
  t.is(new Set(outputs).size, 1)
  t.is(new Set(outputs[0]!.trim().split('\n')).size, 200)
})

test('a process without a directory admits nobody, and says what to set', async (t) => {
  const handler = admin(await (await world(t, { size: 1 })).join(1))
  t.teardown(() => handler.close())
  const { status, body } = await ask(handler, '/status')
  t.is(status, 403)
  t.regex(body, /VIVARIUM_TOKEN/)
  t.is((await ask(handler, '/livez')).status, 200)
})
