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
folders, start it in the symbolic link to the current release, with the data outside the releases.`,
    options: {
      workers: { value: 'N', help: 'number of processes (one for each available core)' },
      dir: { value: 'DIR', help: 'data directory, which the program gets in VIVARIUM_DIR' },
      name: { value: 'NAME', help: 'for reload, scale and workers (FILE without its extension)' },
      dotenv: {
        value: 'FILE',
        help: 'env file that each new process reads; use it for --env-file',
      },
      'wait-ready': { help: "a process is ready only after ready() or process.send('ready')" },
      'strict-ports': { help: 'a worker that loses any port is sick, and fails a reload' },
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
    details: `Each old process stops when its replacement is ready and has run for --min-uptime. The command
waits for all, and fails with the error of a new process that crashes. It needs permission to write
to the data directory. If the command is interrupted, the reload goes on. Work that an old process
had to cut off is named on standard error, and in cutOff with --json; the exit code is still 0.`,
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

The exit code is 1 if a worker is sick: it has been blocked or without a leader for 10 s, has closed
its channel, or its last port without taking jobs, is not ready after a crash or --ready-timeout,
was restarted with other data or three times in five minutes, or has exceeded --max-memory. With
vivarium start --strict-ports, any lost port counts. It is 3 while no program has started.`,
    options: CONTROL,
    positionals: [0, 0],
    run: async (flags, _positionals, output) =>
      (await import('./workers/list.js')).listWorkers(flags, output),
  },
]
