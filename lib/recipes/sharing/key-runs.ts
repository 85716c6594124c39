/**
 * The commands of a batch in its znode. Most differ from their neighbours only in the key and the value, so they are
 * written as one *run*. That makes a batch smaller, and every process parses it faster.
 */
import type { Command } from './key-table.js'

/** Consecutive commands of one kind with the same options. A value is the field after the key. */
export type Run = readonly [
  kind: Command[0],
  keys: readonly string[],
  values: readonly unknown[],
  ...options: unknown[],
]

/** A command without such neighbours stays as it is. */
export function joinRuns(commands: readonly Command[]): (Command | Run)[] {
  const items: (Command | Run)[] = []
  for (let start = 0, end = 1; start < commands.length; start = end++) {
    const first = commands[start]!
    while (end < commands.length && areAlike(first, commands[end]!)) end += 1
    items.push(end - start === 1 ? first : runOf(commands.slice(start, end)))
  }
  return items
}

export function splitRuns(items: readonly (Command | Run)[]): Command[] {
  const commands: unknown[] = []
  for (const item of items) {
    const [kind, keys, values, first, second, third] = item as Run
    if (typeof keys === 'string') commands.push(item)
    else
      for (let at = 0; at < keys.length; at++)
        commands.push([kind, keys[at], values[at], first, second, third])
  }
  return commands as Command[]
}

function areAlike(left: Command, right: Command): boolean {
  return (
    left[0] === right[0] && left[3] === right[3] && left[4] === right[4] && left[5] === right[5]
  )
}

function runOf(commands: readonly Command[]): Run {
  const [kind, , , ...options] = commands[0]!
  return [kind, commands.map((each) => each[1]), commands.map((each) => each[2]), ...options]
}
