// This process pretends to run on macOS, where a full backlog refuses a connection like a dead
// socket.
import ava from 'ava'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { join } from 'node:path'
import { Child, pause, programPath, temporaryDirectory } from '../../support.js'

const test = spawnSync('lsof', ['-p', String(process.pid)]).stdout?.length > 0 ? ava : ava.skip

test('a full backlog is not taken for a dead process, and a reused pid not for a living one', async (t) => {
  const dir = temporaryDirectory(t)
  const pretence = "Object.defineProperty(process, 'platform', { value: 'darwin' })"
  const holder = Child.start(t, programPath('system/windows/program.js'), ['blocked', dir], {
    execArgv: ['--import', `data:text/javascript,${pretence}`],
  })
  await holder.said('is open')
  await pause(500)
  Object.defineProperty(process, 'platform', { value: 'darwin' })
  const { hasLivenessListener } = await import('../../../lib/shell/directory/liveness-socket.js')
  let refusals = 0
  Socket.prototype.destroy = new Proxy(Reflect.get(Socket.prototype, 'destroy'), {
    apply(destroy, socket, [error]) {
      if (error?.code === 'EAGAIN') error.code = 'ECONNREFUSED'
      if (error?.code === 'ECONNREFUSED') refusals += 1
      return destroy.call(socket, error)
    },
  })
  for (let count = 0; count < 5000; count++)
    if (refusals === 0) t.true(await hasLivenessListener(dir, 1))
  t.is(refusals, 1)

  await holder.kill()
  t.false(await hasLivenessListener(dir, 1))
  const file = join(dir, '1.pid')
  const { host } = JSON.parse(readFileSync(file, 'utf8'))
  writeFileSync(file, JSON.stringify({ host, pid: process.ppid }))
  t.false(await hasLivenessListener(dir, 1))
})
