/**
 * Asks the user before a command destroys data. Without a terminal, or with `--json`, `--yes` is
 * required.
 */
import { createInterface } from 'node:readline'
import { isSet } from './command.js'
import type { Flags } from './command.js'
import { EXIT, Failure, usageFailure } from './failure.js'
import type { Output } from './output.js'

interface Invocation {
  readonly flags: Flags
  readonly output: Output
  /** Ends the wait for the answer. */
  readonly signal?: AbortSignal
}

/**
 * @param details Lines that the user must see before the deletion, also with `--yes`. With `--json`
 *   and `--yes`, the caller puts them into its result.
 * @throws Failure unless the user agrees, or has given `--yes`.
 */
export async function confirmDeletion(
  invocation: Invocation,
  what: string,
  details: string = '',
): Promise<void> {
  const { flags, output } = invocation
  if (isSet(flags, 'yes') && details !== '' && !output.isJson)
    output.note(`deleting ${what}:\n${details.trimEnd()}`)
  if (!(await agrees(invocation, `delete ${what} for good`, details)))
    throw new Failure(EXIT.refused, 'DECLINED', 'nothing was deleted')
}

/**
 * Confirms an action that goes on without a lost majority of the voters.
 *
 * @param action Completes “this would …”.
 * @throws Failure unless the user agrees, or has given `--yes`.
 */
export async function confirmLostWrites(invocation: Invocation, action: string): Promise<void> {
  if (!(await agrees(invocation, `${action}, and give up the writes that only lost voters have`)))
    throw new Failure(EXIT.refused, 'DECLINED', 'nothing was changed')
}

async function agrees(
  { flags, output, signal }: Invocation,
  action: string,
  details: string = '',
): Promise<boolean> {
  if (isSet(flags, 'yes')) return true
  if (!process.stdin.isTTY || !process.stderr.isTTY || output.isJson)
    throw usageFailure(`this would ${action}: add --yes if you want that\n${details}`.trimEnd())
  output.endProgress()
  process.stderr.write(`${details}${action.charAt(0).toUpperCase()}${action.slice(1)}? [y/N] `)
  const lines = createInterface({ input: process.stdin, signal })
  const answer = await new Promise<string>((resolve) => {
    lines.once('line', resolve).once('close', () => resolve(''))
  })
  lines.close()
  return /^y(es)?$/i.test(answer.trim())
}
