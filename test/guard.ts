/**
 * Ends all processes that a test run started, also when the run is killed and cannot end them
 * itself. AVA loads this file before each test file (ava.config.js). A program that starts
 * processes without AVA imports it.
 *
 * This process sets an environment variable, which all its descendants inherit. A shell waits until
 * this process ends, which closes a pipe between them. Then it kills every process that has the
 * variable. It finds them only on Linux.
 */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'

const NAME = 'VIVARIUM_TEST_RUN'

/**
 * The script repeats until no process is left, because one may spawn a child just before it is
 * killed.
 */
const KILL = `cat > /dev/null
while pids=$(grep -lszxF "$0" /proc/[0-9]*/environ | cut -d/ -f3) && [ -n "$pids" ]
do kill -9 $pids; sleep 0.1; done`

if (!process.env[NAME]) {
  const value = randomUUID()
  const guard = spawn('sh', ['-c', KILL, `${NAME}=${value}`], {
    stdio: ['pipe', 'ignore', 'ignore'],
    // The shell gets its own process group, so that it survives signals to this one.
    detached: true,
  })
  guard.unref()
  guard.on('error', () => undefined)
  guard.stdin?.on('error', () => undefined)
  process.env[NAME] = value
  // AVA itself was killed: nobody waits for these tests.
  process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'))
}
