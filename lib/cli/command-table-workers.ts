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
    details: `It stays in the foreground, and restarts workers that crash. The program must call open or join.
SIGTERM, SIGINT and SIGHUP stop all workers gracefully, and a second Ctrl-C kills them. For release
folders, start it in the symbolic link to the current release, with the data outside the releases.
Each new process follows the link for FILE, its node_modules and its working directory. Under
systemd, Docker, sudo and npm's workspaces, the path of the command or of FILE must lead through the
link. An absolute FILE keeps the link in process.argv[1], as under node. The start fails with exit
code 1 if a worker crashes three times in a row before all have listened or run for --min-uptime.
The command works as PID 1, and under npm it also stops when npm's shell has died of a signal.

Release folders may link to the directory of a shared Unix socket. While workers listen on it, their
node:fs skips its deletion, and any other deletion is undone. So no second service can take its
path.

--strict-ports makes these a fault: any closed port, a failed listen in a worker with no port and no
jobs, and in a reload, a random port in place of a fixed one. To close a port on purpose, close it
before ready(), or open it afterwards. A release may still move to another port or socket.

--same-ports includes --strict-ports. It also fails a reload if the new process has another port or
socket than the old one, as after a typo. A release that moves on purpose must then call ready(). If
the workers have different ports, a reload demands only their number, and those that they share.

A worker that is blocked for 10 s causes a warning. --hang-timeout kills it, which loses its
requests and jobs as in a crash. A debugger's breakpoint counts as a hang. Until a process has
joined, and listens, takes jobs or calls ready(), it may block for --ready-timeout. Only with this
flag does a reload fail if a new process hangs after it has taken over.

--drain-timeout is for queue jobs, cron runs, singletons and held locks, and not for requests or
cleanup. It postpones --stop-timeout and the timeouts of gracefulShutdown, the NestJS module and
drain, but no timer of your own. A session of join needs resume: true or gracefulShutdown. The flag
does not apply when the whole service stops, nor to the new process of a reload that fails or is
overtaken. A hung process, or a singleton that ignores its signal, uses the whole time. Later
reloads, scalings and --max-memory may have to wait for it, unless a reload or scale has
--drain-timeout 0. A process that has closed its channel misses that early end, and is killed after
--stop-timeout.`,
    options: {
      workers: { value: 'N', help: 'number of processes (one for each available core)' },
      dir: { value: 'DIR', help: 'data directory, which the program gets in VIVARIUM_DIR' },
      name: { value: 'NAME', help: 'for reload, scale and workers (FILE without its extension)' },
      dotenv: {
        value: 'FILE',
        help: 'env file that each new process reads; use it for --env-file',
      },
      'wait-ready': { help: "a process is ready only after ready() or process.send('ready')" },
      'strict-ports': { help: 'a closed port makes a worker sick, and fails a reload (see above)' },
      'same-ports': { help: 'the same, and a changed port or socket fails a reload too' },
      'drain-timeout': {
        value: 'TIME',
        help: 'extra time for the jobs of a replaced or surplus worker (0)',
      },
      'hang-timeout': {
        value: 'TIME',
        help: 'kill and restart a worker that is blocked this long (never)',
      },
      'max-memory': { value: 'SIZE', help: 'replace a worker that uses more, as in 500M or 2G' },
      'min-uptime': {
        value: 'TIME',
        help: 'how long a new process runs before the old one stops (3s)',
      },
      'max-restart-delay': { value: 'TIME', help: 'longest backoff after a crash (50ms)' },
      'ready-timeout': { value: 'TIME', help: 'longest wait for a new process of a reload (60s)' },
      'stop-timeout': { value: 'TIME', help: 'time from SIGTERM to SIGKILL for a worker (10s)' },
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
    details: `Each old process stops when its replacement is ready and has run for --min-uptime. The command waits
for all, and fails with the error of a new process that crashes. It needs permission to write to the
data directory, even if the workers are clients. If the command is interrupted, the reload goes on.
Work that an old process had to cut off is named on standard error, and in cutOff with --json; the
exit code is still 0. Only requests to shared ports and to the servers of gracefulShutdown are
counted. Of a process that is killed or has closed its channel, the command can only say what it may
have cut off.

Without ready(), a new process needs as many ports as the old one, and the reload waits up to 10 s
for the former ports, consumers, schedules and singletons. At its end, it names those that no worker
has any more. If the old process had neither a port nor ready(), the new one is ready once it has
joined. Without --wait-ready, it only causes a warning if the old process had called ready() and the
new one has not. A new process that crashes loses the requests that it has taken. If the program has
background work, the reload waits for --min-uptime once more at its end, when the singletons have
moved. It waits up to --ready-timeout for a program that is starting.

A new process that would start with empty data fails the reload, and creates no files.
It may open a new directory only after the former data. If the former process was only a
client, it may do so first, except in the default directory, or if an environment variable with its
connect string is gone. A directory that is opened after the start is not checked, so give it an
absolute path. A move from or to a server causes a warning, and needs a restart if --dir or
VIVARIUM_DIR was set. A changed VIVARIUM_DIR causes a warning, because only the next start uses it.`,
    options: CHANGE,
    positionals: [0, 0],
    run: async (flags, _positionals, output) =>
      (await import('./workers/control-client.js')).reload(flags, output),
  },
  {
    name: 'scale',
    usage: 'N [options]',
    summary: 'change the number of workers of vivarium start',
    details: `It waits until new workers are ready, or surplus ones have finished their requests and jobs. The
number lasts until vivarium start ends. Work that is cut off is named, as by reload.`,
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
RESTARTS does not count reloads. A hung worker is replaced only with --hang-timeout.

In a terminal, the lines below the table name each worker's ports and sockets, and up to 100 of its
consumers, schedules, singletons and shards. A script finds them in offers with --json. Ports with
exclusive or reusePort are not seen. The closing of port 0 is no fault. Nor is a port that no worker
has opened yet, so use --wait-ready after a long warm-up. With --json, problem says why a worker is
sick, and is otherwise null.

The exit code is 1 if a worker is sick: it has been blocked or without a leader for 10 s, is not
ready after a crash or --ready-timeout, was restarted with other data or three times in five
minutes, or has exceeded --max-memory. A worker is also sick if it has closed its channel to the
primary, or if it takes no jobs and has closed its last port, unless another worker has taken that
port over. A port that is open for less than a second is taken for a test whether it is free, and
does not count. It counts at once if a client has connected, if it was open at ready(), if the
former process had it, or with vivarium start --strict-ports.

The exit code is 3 while no program has started. Before its first open, a program is found only if
its directory is in use, and vivarium start knows it from --dir, --dotenv or its environment.`,
    options: CONTROL,
    positionals: [0, 0],
    run: async (flags, _positionals, output) =>
      (await import('./workers/list.js')).listWorkers(flags, output),
  },
]
