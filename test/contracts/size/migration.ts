/**
 * Takes the largest texts through an export and an import, and through a backup and a restore, in
 * real directories.
 */
import { strict as assert } from 'node:assert'
import { join } from 'node:path'
import { serve } from '../../../lib/gateway/index.js'
import { backup, restore } from '../../../lib/admin/index.js'
import { open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { vivarium } from '../../parts/cli/support.js'
import type { Kind } from '../stage.js'
import { placeOf, takeThroughSteps } from './probe.js'
import type { Place, SizeRow } from './rows.js'

export interface Sample {
  readonly title: string
  readonly row: SizeRow
  readonly text: string
}

const OPTIONS = { timeout: 60_000, onError: (): void => undefined }

/**
 * @param run Gets a session of that kind, and the options with which a command reaches the same
 *   state.
 */
async function inDirectory(
  kind: Kind,
  dir: string,
  run: (shared: Shared, source: string[]) => Promise<void>,
): Promise<void> {
  await using replica = await open({ dir, ...OPTIONS })
  if (kind === 'replica') return await run(replica, ['--dir', dir])
  await using gateway = await serve(replica.zk.replica, { host: '127.0.0.1', port: 0 })
  const connect = `127.0.0.1:${gateway.port}`
  await using client = await open({ connect, ...OPTIONS })
  await run(client, ['--connect', connect])
}

async function command(args: readonly string[], input?: string): Promise<string> {
  const { code, stdout, stderr } = await vivarium(args, input)
  assert.equal(code, 0, `${args[0]}: ${stderr.slice(-1000)}`)
  return stdout
}

/** Returns the errors by the titles of the samples. */
export async function move(
  samples: readonly Sample[],
  kind: Kind,
  folder: string,
): Promise<Map<string, unknown>> {
  const errors = new Map<string, unknown>()
  const forEach = async (
    step: string,
    shared: Shared,
    run: (sample: Sample, place: Place) => unknown,
  ): Promise<void> => {
    for (const [index, sample] of samples.entries()) {
      try {
        if (!errors.has(sample.title)) await run(sample, placeOf(shared.zk, shared, index))
      } catch (cause) {
        errors.set(sample.title, new Error(step, { cause }))
      }
    }
  }
  const verify = ({ row, text }: Sample, place: Place): unknown => row.verify?.(place, text)
  const file = join(folder, 'backup')
  let lines = ''
  await inDirectory(kind, join(folder, 'first'), async (shared, source) => {
    await forEach('in a directory', shared, ({ row, text }, place) =>
      takeThroughSteps(row, place, text),
    )
    lines = await command(['export', '/', ...source])
    await backup(join(folder, 'first'), file)
  })
  await inDirectory(kind, join(folder, 'imported'), async (shared, source) => {
    await command(['import', '/', '-', ...source], lines)
    await forEach('after the import', shared, verify)
  })
  await restore(file, join(folder, 'restored'), { afterToken: 'none' })
  await inDirectory(kind, join(folder, 'restored'), (shared) =>
    forEach('after the restore', shared, verify),
  )
  return errors
}
