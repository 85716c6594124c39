/** The checks for processes of older releases do no harm where there is none. */
import { readFileSync, rmSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import { join as joinPath } from 'node:path'
import test from 'ava'
import { restore } from '../../../lib/app/tools/backup.js'
import { inspectDirectory } from '../../../lib/app/tools/inspect.js'
import { join } from '../../../lib/index.js'
import { upgradeDirectory } from '../../../lib/shell/directory/format-upgrade.js'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { checkPeers } from '../../../lib/shell/thread/check-peers.js'
import { freePorts, pause, temporaryDirectory } from '../../support.js'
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
  await t.throwsAsync(restore(joinPath(dir, 'backup'), dir, { afterToken: 'none' }), {
    code: 'NOT_EMPTY',
  })
  t.regex(readFileSync('/proc/locks', 'utf8'), lock)
})

for (const state of ['an empty', 'an old']) {
  test(`in ${state} directory, all checks of the peers end once one has passed`, async (t) => {
    const [dir, otherDir] = [temporaryDirectory(t), temporaryDirectory(t)]
    const port = await freePorts(3)
    if (state === 'an old') {
      await (await join({ dir })).close()
      const database = connect(joinPath(dir, '1.db'))
      database.pragma('user_version = 2')
      database.close()
    }
    const silent = createServer((socket) => socket.on('error', () => undefined).resume())
    await new Promise<void>((resolve) => void silent.listen(port, '127.0.0.1', resolve))
    t.teardown(() => void silent.close())
    const ended: string[] = []
    const check = async (own: string, ownPort: number): Promise<void> => {
      const listen = `tcp://127.0.0.1:${ownPort}`
      const peers = [[1, listen] as const, [2, `tcp://127.0.0.1:${port}`] as const]
      const ensemble = { kind: 'listed', id: 1, listen, peers } as const
      const options = { dir: own, ensemble, secret: undefined, insecure: true, tls: undefined }
      await checkPeers({ ...options, bounds: {}, timing: {} }, undefined)
      await upgradeDirectory(own)
      ended.push(own)
    }
    const first = check(dir, port + 1)
    await pause(1500)
    const unrelated = check(otherDir, port + 2)
    await pause(100)
    // If this check went on, it would keep the member from listening.
    await Promise.all([first, unrelated, check(dir, port + 1)])
    t.deepEqual(ended, [dir, dir, otherDir])
  })
}
