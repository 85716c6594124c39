/** The processes of windows.test.ts. The arguments are a role and a path. */
import { appendFileSync, closeSync, openSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { open } from 'vivarium'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { sleep } from '../../../lib/shell/time/sleep.js'
import { pause } from '../../support.js'

const [role = '', path = ''] = process.argv.slice(2)
const note = (line: string): void => appendFileSync(`${path}.log`, `${line}\n`)
/** With this flag of libuv, Windows lets no other process open, rename or delete the file. */
const UNSHARED = 0x1000_0000

const ROLES: Record<string, () => Promise<void>> = {
  async writer() {
    const shared = await open({ dir: path, timeout: Infinity })
    for (;;) {
      await shared.lock('turn', async ({ token }) => {
        note(`holds ${token}`)
        await shared.zk.create(`/${token}`)
        note(`wrote ${token}`)
      })
      console.log('has written')
    }
  },
  async blocked() {
    await open(path)
    console.log('is open')
    await pause(100)
    sleep(120_000)
  },
  async worker() {
    const queue = (await open(path)).queue('jobs')
    queue.work(async () => {
      note('begun')
      await pause(3000)
      note('done')
    })
    await queue.put('')
    process.send?.('ready')
  },
  /** Holds each file of the directory for a moment, again and again. */
  async scanner() {
    console.log('scans')
    for (;;) {
      const files = readdirSync(path).flatMap((name) => {
        try {
          return openSync(join(path, name), UNSHARED)
        } catch {
          return []
        }
      })
      await pause(100 * Math.random())
      for (const file of files) closeSync(file)
      await pause(200 * Math.random())
    }
  },
  /** Stands for the lock of a dead process that the system has not released yet. */
  async lateLock() {
    const lock = new SlotLock(path)
    lock.acquire()
    console.log('locks')
    await pause(2000)
    lock.release()
  },
}

await ROLES[role]!()
