// Every flag for a duration goes through one parser.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { COMMANDS } from '../../../lib/cli/command-table.js'
import { parseDuration } from '../../../lib/cli/times.js'
import { open } from '../../../lib/index.js'
import { IS_WINDOWS } from '../../../lib/shell/platform/system.js'
import { temporaryDirectory } from '../../support.js'
import { vivarium } from './support.js'

test('a duration may have a unit, and a bare number has the unit of its flag', (t) => {
  const texts = ['30', '999999999', '500ms', '30s', ' 30 S ', '1.1s', '1.5m', '2h', '24d']
  t.deepEqual(
    texts.map((text) => parseDuration('--a', text)),
    [30, 999_999_999, 500, 30_000, 30_000, 1100, 90_000, 7_200_000, 2_073_600_000],
  )
  t.is(parseDuration('--a', '0', 0), 0)
  t.is(parseDuration('--a', '.5', 0, { bareUnit: 's' }), 500)
  for (const text of ['', 's', '0', '0s', '-1', '1.5', '1e3', '1,5s', '1m30s', '25d', '2147483648'])
    t.throws(() => parseDuration('--a', text), { code: 'USAGE', message: /^--a .* means ms$/ })
})

test('every flag for a duration is read by the one parser', async (t) => {
  const dir = temporaryDirectory(t)
  const shared = await open({ dir })
  t.teardown(() => shared.close())
  await shared.store('carts').set('ann', 1)
  const file = join(temporaryDirectory(t), 'file')
  writeFileSync(file, '')
  const positionals: Record<string, string[]> = {
    start: [file],
    scale: ['1'],
    member: ['list'],
    store: ['carts', 'set', 'ann', '2'],
    lock: ['/a', '--', 'true'],
    import: ['/a', file],
    backup: [file],
  }
  for (const {
    name,
    options,
    positionals: [least],
  } of COMMANDS) {
    if (IS_WINDOWS && name === 'lock') continue
    const rest = positionals[name] ?? ['/a', 'x'].slice(0, least)
    for (const [flag, { value }] of Object.entries(options)) {
      if (value === undefined) continue
      if (!/time|delay|interval|ttl|wait|\bms\b|seconds/i.test(`${flag} ${value}`)) continue
      const { stderr } = await vivarium([name, '--dir', dir, `--${flag}`, 'soon', ...rest])
      const unit = flag === 'wait' ? 'seconds' : 'ms'
      t.regex(stderr, new RegExp(`--${flag} soon: expected a duration .* means ${unit}\n`), name)
    }
  }
  // No timer limits a time to live.
  await vivarium(['store', '--dir', dir, 'carts', 'set', 'ann', '2', '--ttl', '90d'])
  t.is(Math.round((await shared.store('carts').entry('ann'))!.ttl / 86_400_000), 90)
})
