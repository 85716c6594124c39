/** When the death of another process is known (promise P7), and when it is not. */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, readlinkSync } from 'node:fs'
import type { ExecutionContext } from 'ava'
import type { ProcessIdentity } from '../../../lib/core/protocol/member.js'
import { isGone, ownProcess } from '../../../lib/shell/directory/process-identity.js'
import { onLinux } from '../../systems.js'

const own = ownProcess()

function identityOf(pid: number): ProcessIdentity {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  const startTime = Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19])
  return { ...own!, pid, startTime }
}

function start(t: ExecutionContext, ...args: string[]): ChildProcess {
  const child = spawn('sh', ['-c', ...args], { stdio: ['pipe', 'pipe', 'ignore'] })
  t.teardown(() => child.kill('SIGKILL'))
  return child
}

onLinux('a killed process is gone, and one that lives is not', async (t) => {
  const child = start(t, 'exec sleep 60')
  const identity = identityOf(child.pid!)
  t.false(isGone(identity))
  child.kill('SIGKILL')
  await once(child, 'exit')
  t.true(isGone(identity))
})

onLinux('a zombie, which nobody has waited for, is gone', async (t) => {
  // The shell is replaced by a program that never waits for its children. So the child stays a
  // zombie.
  const parent = start(t, 'sleep 60 & echo $!; exec sleep 60')
  const [line] = await once(parent.stdout!, 'data')
  const identity = identityOf(Number(String(line)))
  t.false(isGone(identity))
  process.kill(identity.pid, 'SIGKILL')
  while (!readFileSync(`/proc/${identity.pid}/stat`, 'utf8').includes(') Z ')) {
    await new Promise((resolve) => setImmediate(resolve))
  }
  t.true(isGone(identity))
})

onLinux('a stopped process is not dead', async (t) => {
  const child = start(t, 'exec sleep 60')
  const identity = identityOf(child.pid!)
  child.kill('SIGSTOP')
  while (!readFileSync(`/proc/${identity.pid}/stat`, 'utf8').includes(') T ')) {
    await new Promise((resolve) => setImmediate(resolve))
  }
  t.false(isGone(identity))
})

onLinux('a living process is not gone, whatever its name contains', async (t) => {
  // In /proc/<pid>/stat, this name looks like the end of a name and the state of a zombie.
  const child = start(t, 'printf "a) Z (b" > /proc/$$/comm; echo; read line')
  await once(child.stdout!, 'data')
  t.is(readFileSync(`/proc/${child.pid}/comm`, 'utf8'), 'a) Z (b\n')
  t.false(isGone(identityOf(child.pid!)))
})

onLinux('a process that reuses a pid is not mistaken for the dead one', (t) => {
  t.true(isGone({ ...own!, startTime: own!.startTime - 1 }))
})

onLinux('the state of a process in another pid namespace or from another boot is unknown', (t) => {
  const dead = { ...own!, startTime: own!.startTime - 1 }
  t.false(isGone({ ...dead, pidNamespace: 'pid:[1] time:[1]' }))
  t.false(isGone({ ...dead, bootId: 'another boot' }))
})

onLinux('the identity of a process names its namespace of pids', (t) => {
  t.true(own?.pidNamespace.startsWith(`${readlinkSync('/proc/self/ns/pid')} `))
})
