/** The entries of the table of commands that concern the web console. */
import { JSON_OPTION } from './command.js'
import type { Command, OptionTable } from './command.js'

/** Flags of `serve` for its HTTP server. */
export const ADMIN_OPTIONS: OptionTable = {
  'admin-port': { value: 'PORT', help: 'serve health, metrics and a console over HTTP' },
  'admin-address': { value: 'ADDRESS', help: 'address of that port (127.0.0.1)' },
  'admin-token-file': {
    value: 'FILE',
    help: 'file with the console’s token (VIVARIUM_TOKEN, or a random one)',
  },
  'admin-write': { help: 'let the console create, change and delete znodes' },
}

export const CONSOLE_COMMAND: Command = {
  name: 'console',
  usage: '[--dir DIR] [URL]',
  summary: 'print the address of the web console, with its token',
  details: `URL is where your program or serve --admin-port serves the console (http://127.0.0.1:9464/).
The token is VIVARIUM_TOKEN, or the one that the console keeps in DIR.`,
  options: {
    dir: { value: 'DIR', help: 'directory of the service (VIVARIUM_DIR, or ./data)' },
    ...JSON_OPTION,
  },
  positionals: [0, 1],
  run: async (flags, positionals, output) => {
    const { printConsole } = await import('./commands/console.js')
    return printConsole(flags, positionals, output)
  },
}
