/** Joins as soon as the thread of slot 1 has ended, and prints the id of its own slot. */
import { join as joinPath } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'vivarium'
import { isAnswered } from '../../../lib/shell/directory/probe.js'
import { isLocked } from '../../../lib/shell/storage/slot-lock.js'

const dir = process.argv[2]!
while (isLocked(joinPath(dir, '1.lock')) || (await isAnswered(`unix:${joinPath(dir, '1.sock')}`)))
  await delay(10)
const zk = await join({ dir, size: 1, readWithoutLeader: true })
console.log(zk.replica.status().id)
process.exit(0)
