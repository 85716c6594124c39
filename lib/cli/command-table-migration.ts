/**
 * The entries of `vivarium export`, `import` and `convert` in the table of commands
 * (command-table.ts). Their code is in migration/.
 */
import { JSON_OPTION, SECRET_OPTION } from './command.js'
import type { Command, OptionTable } from './command.js'

/**
 * @param client The flags for a session at a server.
 * @param files The flags for reading a directory of replicas.
 */
export function migrationCommands(client: OptionTable, files: OptionTable): readonly Command[] {
  return [exportCommand(client, files), importCommand(client), CONVERT]
}

function exportCommand(client: OptionTable, files: OptionTable): Command {
  return {
    name: 'export',
    usage: '[options] PATH',
    summary: 'print a subtree as JSON lines, for import',
    details: `After a header, each line is a znode: "path" below PATH, and "data" as text or "base64". Its ACL,
kind, versions, sequence counter and quota are printed only if they are set. Ephemerals are omitted.
The last line shows that the export is complete.`,
    options: {
      plain: { help: 'leave out versions, sequence counters and quotas' },
      ...client,
      ...files,
      ...JSON_OPTION,
    },
    positionals: [1, 1],
    run: async (flags, positionals, output) => {
      const { exportTree } = await import('./migration/export.js')
      return exportTree(flags, positionals, output)
    },
  }
}

function importCommand(client: OptionTable): Command {
  return {
    name: 'import',
    usage: '[options] PATH [FILE|-]',
    summary: 'create and change znodes below PATH from an export',
    details: `Znodes that are not in the file stay. All lines are checked before anything is written. Nothing
is written if something cannot be kept, or a store or limit has data already. Versions and counters
are raised by as many writes as they count.`,
    options: {
      'dry-run': { help: 'only print what would change' },
      'raise-max': { value: 'N', help: 'raise no version or counter by more than this (10000000)' },
      'raise-existing': { help: 'also raise those of znodes that exist already' },
      plain: { help: 'import although something cannot be kept' },
      dir: {
        value: 'DIR',
        help: 'write to the replicas in DIR (VIVARIUM_DIR, or ./data)',
      },
      ...SECRET_OPTION,
      ...client,
      ...JSON_OPTION,
    },
    positionals: [1, 2],
    run: async (flags, positionals, output) => {
      const { importTree } = await import('./migration/import.js')
      return importTree(flags, positionals, output)
    },
  }
}

const CONVERT: Command = {
  name: 'convert',
  usage: '[options] DATADIR FILE',
  summary: 'make a backup from the files of Apache ZooKeeper',
  details: `DATADIR is the dataDir of a stopped ZooKeeper (3.5 to 3.9). It is only read. FILE gets all znodes
except ephemerals, with their ACLs and stats. vivarium restore makes an ensemble from it.`,
  options: {
    'log-dir': { value: 'DIR', help: 'ZooKeeper’s dataLogDir, if it has one' },
    'without-logs': { help: 'accept a snapshot although there is no log' },
    ...JSON_OPTION,
  },
  positionals: [2, 2],
  run: async (flags, positionals, output) => {
    const { convertFiles } = await import('./migration/convert.js')
    return convertFiles(flags, positionals, output)
  },
}
