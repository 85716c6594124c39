/**
 * Asks the user for confirmation before `vivarium queue`, `schedule`, `store` or `settings` deletes
 * data. Without a terminal, `--yes` is required.
 */
import { createInterface } from 'node:readline'
import { isSet } from '../command.js'
import { EXIT, Failure, usageFailure } from '../failure.js'
import type { Resource } from './dispatch.js'

/**
 * @param details Lines that the user must see before the deletion, also with `--yes`. With `--json`
 *   and `--yes`, the caller puts them into its result.
 * @throws Failure unless the user agrees, or has given `--yes`.
 */
export async function confirmDeletion(
  { flags, output, signal }: Resource,
  what: string,
  details: string = '',
): Promise<void> {
  const below = details === '' ? '' : `\n${details.trimEnd()}`
  if (isSet(flags, 'yes')) {
    if (details !== '' && !output.isJson) output.note(`deleting ${what}:${below}`)
    return
  }
  if (!process.stdin.isTTY || !process.stderr.isTTY || output.isJson)
    throw usageFailure(`this would delete ${what} for good: add --yes if you want that${below}`)
  output.endProgress()
  process.stderr.write(`${details}Delete ${what} for good? [y/N] `)
  const lines = createInterface({ input: process.stdin, signal })
  const answer = await new Promise<string>((resolve) => {
    lines.once('line', resolve).once('close', () => resolve(''))
  })
  lines.close()
  if (!/^y(es)?$/i.test(answer.trim()))
    throw new Failure(EXIT.refused, 'DECLINED', 'nothing was deleted')
}
