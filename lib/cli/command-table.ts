/**
 * The table of all commands: their help texts, their flags, and a `run` function that imports the
 * command's module only when it is needed. Some entries are in the files `command-table-*.ts`.
 */
import { JSON_OPTION, SECRET_OPTION, YES_OPTION } from './command.js'
import type { Command, OptionTable } from './command.js'
import { ADMIN_OPTIONS, CONSOLE_COMMAND } from './command-table-console.js'
import { lockCommand } from './command-table-lock.js'
import { migrationCommands } from './command-table-migration.js'
import { resourceCommands } from './command-table-resources.js'
import { WORKER_COMMANDS } from './command-table-workers.js'

/** Flags for reaching servers. */
const CONNECT: OptionTable = {
  connect: {
    value: 'HOST:PORT,…[/PATH]',
    help: 'servers to try, and a root for all paths (VIVARIUM_CONNECT)',
  },
  timeout: {
    value: 'TIME',
    help: 'longest wait (5s; with --dir 30s, except for status and top)',
  },
  'tls-ca': {
    value: 'FILE',
    help: 'use TLS, and trust this certificate authority (VIVARIUM_TLS)',
  },
  'tls-cert': { value: 'FILE', help: 'certificate to show to servers that ask for one' },
  'tls-key': { value: 'FILE', help: 'its key' },
}

/** Flags of the commands that open a session at a server. */
const CLIENT: OptionTable = {
  ...CONNECT,
  auth: {
    value: 'SCHEME:AUTH',
    isList: true,
    help: 'credentials; visible in ps, unlike VIVARIUM_AUTH=user:password',
  },
}

/** Flags of the commands that can read a directory of replicas instead of a server. */
const READ_DIRECTORY: OptionTable = {
  dir: {
    value: 'DIR',
    help: 'read the replicas of this directory (VIVARIUM_DIR, or ./data)',
  },
  id: { value: 'N', help: 'with --dir: this replica (else the one with the newest state)' },
}

/** Flags of the commands that can join the replicas of a directory to get a session. */
const JOIN_DIRECTORY: OptionTable = {
  dir: { value: 'DIR', help: 'join the replicas in this directory (VIVARIUM_DIR, or ./data)' },
  ...SECRET_OPTION,
}

/** Flags of the commands that can ask the running replicas of a directory for their status. */
const QUERY_DIRECTORY: OptionTable = {
  dir: { value: 'DIR', help: 'ask the replicas in this directory (VIVARIUM_DIR, or ./data)' },
}

const AFTER_TOKEN: OptionTable = {
  'after-token': { value: 'N|none', help: 'required: the greatest fencing token seen anywhere' },
}

/** Flags of `serve` for its gateway, the server that ZooKeeper's clients connect to. */
const GATEWAY: OptionTable = {
  'client-port': { value: 'PORT', help: 'where clients connect (2181); 0 lets the system choose' },
  'client-address': { value: 'ADDRESS', help: 'address that clients connect to (127.0.0.1)' },
  'max-client-connections': { value: 'N', help: 'limit for one address (60); 0 for no limit' },
  'session-timeout': { value: 'MIN-MAX', help: 'the TIME that clients may ask for (4s-40s)' },
  'four-letter-words': { value: 'A,B|*', help: 'words to answer, besides srvr and isro' },
  'login-file': {
    value: 'FILE',
    help: 'users and passwords, in the JAAS format of ZooKeeper’s servers',
  },
  'require-auth': {
    value: 'A,B',
    help: 'serve only clients that log in with one of: digest, sasl, x509',
  },
  'read-only': { help: 'let clients read without a leader, if they ask for that' },
  'super-digest': { value: 'USER:HASH', help: 'the superuser: user:base64(sha1(user:password))' },
}

const SERVE: OptionTable = {
  dir: { value: 'DIR', help: 'directory of its files (VIVARIUM_DIR)' },
  size: { value: 'N', help: 'how many processes of the directory vote (1)' },
  'max-state-mib': { value: 'N', help: 'limit on the state (what fits into the memory)' },
  id: { value: 'N', help: 'with --listen and --peers: the id of this member' },
  listen: { value: 'ADDRESS', help: 'address for the other members, as in tcp://10.0.0.1:2888' },
  peers: { value: 'ID=ADDRESS,…', help: 'all voting members, this one included' },
  'election-timeout': {
    value: 'TIME',
    help: 'silence after which a member has failed, 1s-60s (3s)',
  },
  ...GATEWAY,
  ...ADMIN_OPTIONS,
  'tls-cert': { value: 'FILE', help: 'use TLS for clients, and for members on other machines' },
  'tls-key': { value: 'FILE', help: 'the key of that certificate' },
  'tls-ca': { value: 'FILE', help: 'authority of the certificates of members and clients' },
  'tls-crl': { value: 'FILE', help: 'list of revoked certificates' },
  'tls-client-auth': { value: 'need|none', help: 'whether clients must show certificates (need)' },
  'tls-allow-plain': { help: 'also accept members and clients without TLS' },
  'secret-file': { value: 'FILE', help: 'file with the secret that protects the members’ links' },
  'accept-secret-file': { value: 'FILE', help: 'file with a second secret, while it changes' },
  timeout: { value: 'TIME', help: 'longest wait for the other members at the start (no limit)' },
  observer: { help: 'follow without a vote; --peers then names the voters only' },
  insecure: { help: 'need no secret of members, and no login of remote clients' },
  ...JSON_OPTION,
}

export const COMMANDS: readonly Command[] = [
  ...WORKER_COMMANDS,
  {
    name: 'serve',
    usage: '[--dir DIR] [--size N] [options]\n       vivarium serve zoo.cfg [options]',
    summary: 'run a replica that ZooKeeper’s clients can connect to',
    details: `It stays in the foreground, and prints a line when it serves clients. SIGTERM and SIGINT end it
cleanly. The sessions of clients continue at other members. Options for clients override a zoo.cfg.
Processes that share a directory form an ensemble.
What the options leave open comes from the variables of open, such as VIVARIUM_SECRET.
The variable VIVARIUM_ARCHIVE names an existing directory for automatic backups.`,
    options: SERVE,
    positionals: [0, 1],
    run: async (flags, positionals, output) => {
      const { serve } = await import('./serve/serve.js')
      return serve(flags, positionals, output)
    },
  },
  {
    name: 'status',
    usage: '[options]',
    summary: 'show the leader, and the state of each server of a list',
    options: {
      ...CONNECT,
      ...QUERY_DIRECTORY,
      all: { help: 'also show the answer to mntr, where it is allowed' },
      ...JSON_OPTION,
    },
    positionals: [0, 0],
    run: async (flags, _positionals, output) => {
      const { status } = await import('./commands/status.js')
      return status(flags, output)
    },
  },
  CONSOLE_COMMAND,
  {
    name: 'member',
    usage:
      'list [options]\n       vivarium member add ID=ADDRESS[;CLIENTPORT] … [options]\n       vivarium member remove ID … [options]\n       vivarium member size N [options]',
    summary: 'show, add or remove the members that vote',
    details: `The ensemble serves meanwhile. Start a new member first, with serve --observer and the present
members in --peers. A removed member stops. For processes that share a directory, size N changes
how many of them vote. Members may be changed only by the superuser (serve --super-digest), users
with permission to write /zookeeper/config, and users with access to a member’s directory.`,
    options: {
      ...CLIENT,
      dir: {
        value: 'DIR',
        help: 'use the replicas in this directory (VIVARIUM_DIR, or ./data)',
      },
      ...SECRET_OPTION,
      ...JSON_OPTION,
    },
    positionals: [1, 64],
    run: async (flags, positionals, output) => {
      const { member } = await import('./commands/member.js')
      return member(flags, positionals, output)
    },
  },
  {
    name: 'recover',
    usage: '[--dir DIR] --id N --lost ID,ID,… --after-token N|none',
    summary: 'make a new ensemble from one member, if a majority is lost for good',
    details: `LAST RESORT: acknowledged writes may be lost. The member must be stopped. It becomes the only
voter of a new ensemble, which has all its znodes except ephemerals. Use the survivor with the
newest log (vivarium inspect). If a majority of the members is left, start them instead: nothing
is lost then.`,
    options: {
      dir: { value: 'DIR', help: 'directory of the member that is left (VIVARIUM_DIR, or ./data)' },
      id: { value: 'N', help: 'its id' },
      lost: { value: 'ID,…', help: 'all members whose disks are lost for good' },
      ...YES_OPTION,
      ...AFTER_TOKEN,
      ...JSON_OPTION,
    },
    positionals: [0, 0],
    run: async (flags, positionals, output) => {
      const { recoverMember } = await import('./commands/recover.js')
      return recoverMember(flags, positionals, output)
    },
  },
  {
    name: 'revive',
    usage: '[--dir DIR]',
    summary: 'revive the ensemble of identical instances, if a majority is lost for good',
    details: `LAST RESORT: acknowledged writes may be lost. The instance must be running. Only the survivor
with the newest state accepts, so the command may be run in all of them. If the other voters
are only cut off, there are two ensembles afterwards.`,
    options: {
      dir: { value: 'DIR', help: 'directory of a running instance (VIVARIUM_DIR, or ./data)' },
      timeout: { value: 'TIME', help: 'longest wait for its answer (30s)' },
      ...YES_OPTION,
      ...JSON_OPTION,
    },
    positionals: [0, 0],
    run: async (flags, _positionals, output) => {
      const { reviveInstance } = await import('./commands/revive.js')
      return reviveInstance(flags, output)
    },
  },
  {
    name: 'top',
    usage: '[options]',
    summary: 'show members and writes a second, until interrupted',
    details: 'Prints once with --json, or if the output is not a terminal.',
    options: {
      ...CONNECT,
      ...QUERY_DIRECTORY,
      interval: { value: 'TIME', help: 'time between two updates (1s)' },
      once: { help: 'end after one interval' },
      ...JSON_OPTION,
    },
    positionals: [0, 0],
    run: async (flags, _positionals, output) => {
      const { top } = await import('./commands/top.js')
      return top(flags, output)
    },
  },
  ...resourceCommands({ ...CLIENT, ...JOIN_DIRECTORY, ...JSON_OPTION }),
  {
    name: 'ls',
    usage: '[options] [PATH]',
    summary: 'list the children of a znode',
    options: {
      recursive: { short: 'R', help: 'the znode and everything below it, as paths' },
      stat: { short: 's', help: 'with version, size, children, time and owner' },
      ...CLIENT,
      ...READ_DIRECTORY,
      ...JSON_OPTION,
    },
    positionals: [0, 1],
    run: async (flags, positionals, output) => {
      const { ls } = await import('./commands/read.js')
      return ls(flags, positionals, output)
    },
  },
  {
    name: 'get',
    usage: '[options] PATH',
    summary: 'print the data of a znode',
    options: {
      stat: { short: 's', help: 'and its stat' },
      encoding: { value: 'NAME', help: 'utf8, hex, base64, or raw: the bytes and nothing else' },
      ...CLIENT,
      ...READ_DIRECTORY,
      ...JSON_OPTION,
    },
    positionals: [1, 1],
    run: async (flags, positionals, output) => {
      const { get } = await import('./commands/read.js')
      return get(flags, positionals, output)
    },
  },
  {
    name: 'stat',
    usage: '[options] PATH',
    summary: 'print the stat of a znode',
    options: { ...CLIENT, ...READ_DIRECTORY, ...JSON_OPTION },
    positionals: [1, 1],
    run: async (flags, positionals, output) => {
      const { stat } = await import('./commands/read.js')
      return stat(flags, positionals, output)
    },
  },
  {
    name: 'create',
    usage: '[options] PATH [DATA|-]',
    summary: 'create a znode',
    details: 'Prints the path. - reads the data from standard input.',
    options: {
      ephemeral: { short: 'e', help: 'deleted when this command ends: needs --hold' },
      sequential: { short: 's', help: 'append a number to its name' },
      container: { short: 'c', help: 'deleted when its last child is gone' },
      ttl: {
        short: 't',
        value: 'TIME',
        help: 'deleted after this time without children and without new data',
      },
      acl: { value: 'ACL', help: 'as in world:anyone:r,auth::cdrwa' },
      parents: { help: 'create missing parents, open to all' },
      hold: { help: 'keep the session until interrupted' },
      ...CLIENT,
      ...JOIN_DIRECTORY,
      ...JSON_OPTION,
    },
    positionals: [1, 2],
    run: async (flags, positionals, output) => {
      const { create } = await import('./commands/write.js')
      return create(flags, positionals, output)
    },
  },
  {
    name: 'set',
    usage: '[options] PATH DATA|-',
    summary: 'set the data of a znode',
    details: '- reads the data from standard input.',
    options: {
      version: { short: 'v', value: 'N', help: 'only if this is its version' },
      stat: { short: 's', help: 'print its stat afterwards' },
      ...CLIENT,
      ...JOIN_DIRECTORY,
      ...JSON_OPTION,
    },
    positionals: [2, 2],
    run: async (flags, positionals, output) => {
      const { set } = await import('./commands/write.js')
      return set(flags, positionals, output)
    },
  },
  {
    name: 'rm',
    usage: '[options] PATH',
    summary: 'delete a znode',
    options: {
      recursive: { short: 'r', help: 'also delete everything below it; asks first' },
      ...YES_OPTION,
      version: { short: 'v', value: 'N', help: 'only if this is its version' },
      ...CLIENT,
      ...JOIN_DIRECTORY,
      ...JSON_OPTION,
    },
    positionals: [1, 1],
    run: async (flags, positionals, output) => {
      const { rm } = await import('./commands/write.js')
      return rm(flags, positionals, output)
    },
  },
  {
    name: 'watch',
    usage: '[options] PATH',
    summary: 'print the events of a znode, until interrupted',
    options: {
      recursive: { short: 'r', help: 'also watch everything below the znode' },
      count: { value: 'N', help: 'end after this many events' },
      ...CLIENT,
      ...JOIN_DIRECTORY,
      ...JSON_OPTION,
    },
    positionals: [1, 1],
    run: async (flags, positionals, output) => {
      const { watch } = await import('./commands/watch.js')
      return watch(flags, positionals, output)
    },
  },
  lockCommand({ ...CLIENT, ...JOIN_DIRECTORY, ...JSON_OPTION }),
  ...migrationCommands(CLIENT, READ_DIRECTORY),
  {
    name: 'backup',
    usage: '[--dir DIR] [options] FILE',
    summary: 'write the whole state into a file, while writes go on',
    details: `The replicas of DIR may run or not. One that runs needs a leader. FILE appears when it is complete,
and replaces only a backup of the same ensemble.`,
    options: {
      dir: {
        value: 'DIR',
        help: 'directory of the replicas, on their machine (VIVARIUM_DIR, or ./data)',
      },
      id: { value: 'N', help: 'read this replica (else one that does not lead)' },
      timeout: { value: 'TIME', help: 'longest wait for a replica (30s)' },
      connect: { value: 'HOST:PORT', help: 'refused: a server has no consistent snapshot' },
      ...JSON_OPTION,
    },
    positionals: [1, 1],
    run: async (flags, positionals, output) => {
      const { writeBackup } = await import('./commands/backup.js')
      return writeBackup(flags, positionals, output)
    },
  },
  {
    name: 'restore',
    usage: '--dir DIR --after-token N|none [options] FILE\n       vivarium restore --check FILE',
    summary: 'make a new ensemble from a backup',
    details: `DIR gets a database for each voter, and must not hold an ensemble. Start the replicas afterwards.`,
    options: {
      dir: { value: 'DIR', help: 'directory of the new ensemble (VIVARIUM_DIR)' },
      size: { value: 'N', help: 'number of voters (as in the backup)' },
      voters: { value: 'ID,…', help: 'or the ids of its members, if they are listed' },
      ...AFTER_TOKEN,
      check: { help: 'only read the backup and compare its digest' },
      ...JSON_OPTION,
    },
    positionals: [1, 1],
    run: async (flags, positionals, output) => {
      const { restoreBackup } = await import('./commands/backup.js')
      return restoreBackup(flags, positionals, output)
    },
  },
  {
    name: 'inspect',
    usage: '[--dir DIR] [options]',
    summary: 'inspect the files of stopped replicas',
    details: `Nothing is changed: the files are copied (to where temporary files go), and the copy is read. The
database of a running replica is not read.`,
    options: {
      dir: { value: 'DIR', help: 'directory of the files (VIVARIUM_DIR, or ./data)' },
      id: { value: 'N', help: 'this replica only' },
      deep: { help: 'load the snapshot, apply the log, and compare the digest at each txn' },
      ...JSON_OPTION,
    },
    positionals: [0, 0],
    run: async (flags, _positionals, output) => {
      const { inspect } = await import('./commands/inspect.js')
      return inspect(flags, output)
    },
  },
]
