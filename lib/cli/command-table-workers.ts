/** The entries of the commands in workers/ in the table of commands. */
import { JSON_OPTION } from './command.js'
import type { Command, OptionTable } from './command.js'

const CONTROL: OptionTable = {
  dir: { value: 'DIR', help: 'data directory of the service (VIVARIUM_DIR, or ./data)' },
  name: { value: 'NAME', help: 'only this program, if several share the directory' },
  timeout: { value: 'TIME', help: 'longest wait for the first answer of vivarium start (5s)' },
  ...JSON_OPTION,
}

const CHANGE: OptionTable = {
  'ready-timeout': { value: 'TIME', help: 'longest wait for a new process (as in vivarium start)' },
  'drain-timeout': {
    value: 'TIME',
    help: 'extra time for jobs; also limits running drains (as in vivarium start)',
  },
  ...CONTROL,
}

export const WORKER_COMMANDS: readonly Command[] = [
  {
    name: 'start',
    usage: 'FILE [options] [-- ARGUMENT …]',
    summary: 'run a program in several worker processes that share its ports',
    details: `It stays in the foreground, and restarts workers that crash or hang. The program calls open or join,
and then ready() from vivarium/cluster. Without ready(), it runs, but a reload needs --force. The
start fails with exit code 1 if a worker crashes three times in a row before all have started.

SIGTERM, SIGINT and SIGHUP stop all workers gracefully, and a second Ctrl-C kills them. The exit
code is 1 if a worker has cut off a request, lacks its last backup, has exited with an error, or was
killed. A worker is not killed during its last backup, or while a longer timeout of its
gracefulShutdown runs. The command works as PID 1, and under npm it also stops when npm's shell has
died of a signal.

For release folders, start it in the symbolic link to the current release, with the data outside the
releases. Each new process follows the link for FILE, its node_modules and its working directory.
Under systemd, Docker, sudo and npm's workspaces, the path of the command or of FILE must lead
through the link. An absolute FILE keeps the link in process.argv[1], as under node.

Release folders may link to the directory of a shared Unix socket. While workers listen on it, their
node:fs skips its deletion, and any other deletion is undone. So no second service can take its
path.

A hung worker that is killed loses its requests and jobs as in a crash. Until it is ready, a process
may block for --ready-timeout. A process with an open inspector is not killed.

--drain-timeout is for queue jobs, cron runs, singletons and held locks, and not for requests or
cleanup. It postpones --stop-timeout and the timeouts of gracefulShutdown, the NestJS module and
drain, but no timer of your own. It does not apply when the whole service stops, nor to the new
process of a reload that fails. For --max-memory, its default is 0.`,
    options: {
      workers: { value: 'N', help: 'number of processes (one for each available core)' },
      dir: { value: 'DIR', help: 'data directory, which the program gets in VIVARIUM_DIR' },
      name: { value: 'NAME', help: 'for reload, scale and workers (FILE without its extension)' },
      dotenv: {
        value: 'FILE',
        help: 'env file that each new process reads; use it for --env-file',
      },
      'drain-timeout': {
        value: 'TIME',
        help: 'extra time for the jobs of a replaced or surplus worker (20s)',
      },
      'hang-timeout': {
        value: 'TIME',
        help: 'restart a worker that is blocked this long, or never (30s)',
      },
      'stall-timeout': {
        value: 'TIME',
        help: 'the same for a suspended worker that the others need (5s)',
      },
      'max-memory': { value: 'SIZE', help: 'replace a worker that uses more, as in 500M or 2G' },
      'min-uptime': {
        value: 'TIME',
        help: 'how long a new process runs before the old one stops (3s)',
      },
      'max-restart-delay': { value: 'TIME', help: 'longest backoff after a crash (50ms)' },
      'ready-timeout': { value: 'TIME', help: 'time in which a process must call ready() (60s)' },
      'stop-timeout': { value: 'TIME', help: 'time for the shutdown of a worker (10s)' },
      json: { help: 'write its own messages as JSON lines' },
    },
    positionals: [1, Infinity],
    runsProgram: true,
    run: async (flags, positionals, output) =>
      (await import('./workers/start.js')).start(flags, positionals, output),
  },
  {
    name: 'reload',
    usage: '[options]',
    summary: 'replace the workers of vivarium start without downtime',
    details: `Each old process stops when its replacement has called ready(), offers all that the old one did, and
has run for --min-uptime. The offers are the addresses, the background work and the data that a
process had at that call. The new processes must keep them, and must still answer --min-uptime after
the last old process has stopped. Otherwise the command names the cause and exits with 1, and the
old processes that are left go on. It also exits with 1 if an old process has cut off a request, has
exited with an error, or was killed. Jobs and cron runs that are cut off run again, except with
missed: 'skip'. They are named on standard error, and in cutOff with --json.

The command refuses at once if the program has not called ready(), if a variable has changed in an
env file but the service's environment overrides it, or if the service would run another release
than that of the working directory or of the link current. Folders count as releases if they are in
a folder named releases, or if a link nearby leads to one. --force accepts the first two, and new
processes that offer less or connect to another server, but never another directory in place of the
old one. A process without ready() then takes over once it has everything that the old one has. If
the old one had called ready(), that takes --ready-timeout.

The command needs permission to write to the data directory, even if the workers are clients. If it
is interrupted, the reload goes on. A later reload takes over from one that is still running.`,
    options: {
      force: { help: 'accept a deliberate change, or a program without ready()' },
      ...CHANGE,
    },
    positionals: [0, 0],
    run: async (flags, _positionals, output) =>
      (await import('./workers/control-client.js')).reload(flags, output),
  },
  {
    name: 'scale',
    usage: 'N [options]',
    summary: 'change the number of workers of vivarium start',
    details: `It waits until new workers are ready, or surplus ones have finished their requests and jobs. The
number lasts until vivarium start ends. Work that is cut off is named, and decides the exit code, as
in a reload.`,
    options: CHANGE,
    positionals: [1, 1],
    run: async (flags, positionals, output) =>
      (await import('./workers/control-client.js')).scale(flags, positionals, output),
  },
  {
    name: 'workers',
    usage: '[options]',
    summary: 'list the workers of vivarium start, and fail if one is sick',
    details: `MEMORY is the resident memory, and GROWTH its change since the process became ready. LOOP DELAY is
the longest delay of the event loop in the last 10 s, or the length of a block that still lasts.
RESTARTS does not count reloads.

In a terminal, the lines below the table name each worker's ports and sockets, and its consumers,
schedules, singletons and shards. A script finds them in offers with --json. There, problem says why
a worker is sick, and is otherwise null.

The exit code is 1 if a worker is sick: it has not called ready() within --ready-timeout, was
restarted three times in five minutes, has been blocked or without a leader for 10 s, or lacks
something that it has offered.

The exit code is 3 while no program has started. Before its first open, a program is found only if
its directory is in use, and vivarium start knows it from --dir, --dotenv or its environment.`,
    options: CONTROL,
    positionals: [0, 0],
    run: async (flags, _positionals, output) =>
      (await import('./workers/list.js')).listWorkers(flags, output),
  },
]
