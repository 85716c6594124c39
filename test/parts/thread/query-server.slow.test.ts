/** Queries of other processes to a running replica through its socket. */
import { once } from 'node:events'
import { chmodSync, existsSync, rmSync, statSync } from 'node:fs'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { join as path } from 'node:path'
import { createInterface } from 'node:readline'
import test from 'ava'
import { BackupFeed } from '../../../lib/shell/thread/backup-feed.js'
import { join } from '../../../lib/index.js'
import type { ViewInput } from '../../../lib/core/replica/view-message.js'
import { entriesOf, tailOf } from '../storage/support.js'
import { eventually, temporaryDirectory } from '../../support.js'

const QUESTIONS = 100
const MEBIBYTE = 1024 * 1024

async function ask(look: string, ...questions: object[]): Promise<Socket> {
  await eventually('the socket is there', () => existsSync(look))
  const socket = connect(look)
  await once(socket, 'connect')
  socket.write(questions.map((question) => `${JSON.stringify(question)}\n`).join(''))
  return socket
}

test('queries of a slow client are answered only as it reads, so answers do not pile up in memory', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir })
  t.teardown(() => zk.close({ timeout: 0 }))
  await zk.create('/a', Buffer.alloc(MEBIBYTE))
  const look = path(dir, '1.ask')
  const question = { ask: 'znode', path: '/a' }
  const slow = await ask(look, ...Array.from({ length: QUESTIONS }, () => question))
  t.teardown(() => slow.destroy())
  // After these ticks the replica has received the queries. It still answers others.
  for (let round = 0; round < 5; round += 1) {
    const quick = await ask(look, { ask: 'status' })
    const [answer] = (await once(createInterface(quick), 'line')) as [string]
    t.truthy((JSON.parse(answer) as { status?: object }).status)
    quick.destroy()
  }
  await zk.setData('/a', 'new')
  const answers: string[] = []
  createInterface(slow).on('line', (line) => answers.push(line))
  await eventually('all answers come', () => answers.length === QUESTIONS)
  t.like(JSON.parse(answers.at(-1) ?? ''), { znode: { stat: { version: 1 } } })
})

test('users without permission to read the database cannot query its replica either', async (t) => {
  const dir = temporaryDirectory(t)
  chmodSync(dir, 0o700)
  const first = await join({ dir })
  await first.close()
  // The group may now create files in the directory, and the lock file is one of them.
  chmodSync(dir, 0o770)
  rmSync(path(dir, '1.lock'))
  const zk = await join({ dir })
  t.teardown(() => zk.close({ timeout: 0 }))
  const look = path(dir, '1.ask')
  await eventually('the socket is there', () => existsSync(look))
  const modes = [look, path(dir, '1.db')].map((file) => statSync(file).mode & 0o777)
  t.deepEqual(modes, [0o600, 0o600])
})

test('no frame of a backup is much larger than one txn, so that the replica can write between two', (t) => {
  const feed = new BackupFeed(() => ({ clusterId: 'c', voterIds: [1], time: 0 }))
  const entries = entriesOf(1, 1, 200, 20_000)
  const input: ViewInput = { kind: 'snapshotEnd', tail: tailOf(0, entries.at(-1)!.zxid), entries }
  const frames = [...feed.framesOf(input)]
  t.true(Math.max(...frames.map(({ length }) => length)) < 64 * 1024)
})
