// Every flag for a duration goes through one parser.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { COMMANDS } from '../../../lib/cli/command-table.js'
import { open } from '../../../lib/index.js'
import { IS_WINDOWS } from '../../../lib/shell/platform/system.js'
import { temporaryDirectory } from '../../support.js'
import { vivarium } from './support.js'

test('every flag for a duration refuses a number without a unit', async (t) => {
  const dir = temporaryDirectory(t)
  const shared = await open({ dir })
  t.teardown(() => shared.close())
  await shared.store('carts').set('ann', 1)
  const file = join(temporaryDirectory(t), 'file')
  writeFileSync(file, '{"exportFormat":2}\n{"path":"/"}\n{"exportEnd":true}\n')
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
      const { stderr } = await vivarium([name, '--dir', dir, `--${flag}`, '3600', ...rest])
      t.regex(stderr, new RegExp(`--${flag} 3600: expected a duration with a unit`), name)
    }
  }
  // No timer limits a time to live.
  await vivarium(['store', '--dir', dir, 'carts', 'set', 'ann', '2', '--ttl', '90d'])
  t.is(Math.round((await shared.store('carts').entry('ann'))!.ttl / 86_400_000), 90)
})
