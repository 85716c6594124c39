/** The checks for processes of older releases do no harm where there is none. */
import { copyFileSync, readFileSync, rmSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import { join as joinPath } from 'node:path'
import test from 'ava'
import { restore } from '../../../lib/app/tools/backup.js'
import { inspectDirectory } from '../../../lib/app/tools/inspect.js'
import { join } from '../../../lib/index.js'
import { isAnswered } from '../../../lib/shell/directory/probe.js'
import { checkPeers } from '../../../lib/shell/thread/check-peers.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import { onLinux } from '../../systems.js'

onLinux('a tool keeps the file locks of a replica in its own process', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir })
  t.teardown(() => zk.close())
  const lock = new RegExp(` ${process.pid} \\S+:${statSync(joinPath(dir, '1.db')).ino} `)
  // A replica works without this file, as on a full disk.
  rmSync(joinPath(dir, '1.pid'))
  t.regex(readFileSync('/proc/locks', 'utf8'), lock)
  await inspectDirectory(dir, {})
  await t.throwsAsync(restore(joinPath(dir, 'backup'), dir), { code: 'NOT_EMPTY' })
  t.regex(readFileSync('/proc/locks', 'utf8'), lock)
})

test("a check of the peers frees the member's address once the member starts", async (t) => {
  const [used, port] = [temporaryDirectory(t), await freePorts(3)]
  await (await join({ dir: used })).close()
  const silent = createServer((socket) => socket.on('error', () => undefined).resume())
  await new Promise<void>((resolve) => void silent.listen(port, '127.0.0.1', resolve))
  t.teardown(() => void silent.close())
  const ended: string[] = []
  const checks: Promise<unknown>[] = []
  const [waiting, starting] = [temporaryDirectory(t), temporaryDirectory(t)]
  for (const [index, dir] of [waiting, starting].entries()) {
    const listen = `tcp://127.0.0.1:${port + index + 1}`
    const peers = [[1, listen] as const, [2, `tcp://127.0.0.1:${port}`] as const]
    const ensemble = { kind: 'listed', id: 1, listen, peers } as const
    const options = { dir, ensemble, secret: undefined, insecure: false, tls: undefined }
    const check = checkPeers({ ...options, bounds: {}, timing: {} }, undefined)
    checks.push(check.then(() => ended.push(dir)))
    await eventually('the check listens', () => isAnswered(listen))
  }
  copyFileSync(joinPath(used, '1.db'), joinPath(starting, '1.db'))
  await Promise.all(checks)
  t.deepEqual(ended, [starting, waiting])
})
