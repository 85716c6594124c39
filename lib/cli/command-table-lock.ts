/**
 * The entry of `vivarium lock` in the table of commands (command-table.ts): its help and its flags.
 * The code is in lock/lock.ts.
 */
import type { Command, OptionTable } from './command.js'

/** @param common The flags that `lock` shares with other commands. */
export function lockCommand(common: OptionTable): Command {
  return {
    name: 'lock',
    usage: '[options] PATH -- COMMAND [ARGUMENT …]',
    summary: 'run a command while holding a lock, like flock',
    details: `The lock is the recipe Lock. The command finds its fencing token in VIVARIUM_LOCK_TOKEN, and is
ended if the lock is lost. Exit codes: that of the command; 1 the lock is not free; 75 it was lost.`,
    options: {
      nonblock: { short: 'n', help: 'fail if the lock is not free' },
      wait: {
        short: 'w',
        value: 'TIME',
        help: 'longest wait for the lock',
      },
      'conflict-exit-code': { short: 'E', value: 'N', help: 'the exit code of that failure (1)' },
      'session-timeout': { value: 'TIME', help: 'how long the lock outlasts a crash (20s)' },
      'start-replica': { help: 'with --dir: work even while the service is stopped' },
      ...common,
    },
    positionals: [2, Infinity],
    runsProgram: true,
    run: async (flags, positionals, output) =>
      (await import('./lock/lock.js')).lock(flags, positionals, output),
  }
}
