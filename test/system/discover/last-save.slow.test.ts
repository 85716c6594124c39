/** What the last save needs from its process and its machine. */
import { execFile } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Listing } from '../../../lib/app/archive/listing.js'
import { rootPath, temporaryDirectory } from '../../support.js'

/** Runs a service that writes, runs `beforeClose` and closes. Resolves with its warnings. */
async function checkSaved(t: ExecutionContext, beforeClose: string): Promise<string> {
  const [dir, archive] = [temporaryDirectory(t), temporaryDirectory(t)]
  const program = `
    import fs from 'node:fs'
    import { syncBuiltinESMExports } from 'node:module'
    import { join } from '${pathToFileURL(rootPath('dist/module/index.js')).href}'
    const options = ${JSON.stringify({ dir, archive })}
    const zk = await join(options)
    console.log(String((await zk.create('/last', '', { stat: true })).stat.czxid))
    ${beforeClose}
    syncBuiltinESMExports()
    await zk.close()`
  const args = ['--input-type=module', '-e', program]
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
  const { newestBackup, hasEndedInOrder } = new Listing(readdirSync(archive))
  t.true(hasEndedInOrder && newestBackup!.zxid >= Number(stdout.trim().split('\n').at(-1)), stderr)
  t.false(readdirSync(dir).includes('archiving-1'))
  return stderr
}

test('the last save needs no temporary directory', async (t) => {
  const missing = JSON.stringify(pathOf(temporaryDirectory(t), 'missing'))
  t.notRegex(await checkSaved(t, `process.env.TMPDIR = process.env.TEMP = ${missing}`), /last/)
})

test("the last save neither copies nor writes the state in the application's thread", async (t) => {
  const forbid = `fs.copyFileSync = fs.appendFileSync = () => { throw new Error('blocks') }`
  t.notRegex(await checkSaved(t, forbid), /last/)
})

test("the last save succeeds after a deployment has deleted the library's files", async (t) => {
  const hide = `
    const { existsSync } = fs
    fs.existsSync = (path) => !String(path).endsWith('.cjs') && existsSync(path)`
  t.regex(await checkSaved(t, hide), /the last backup has blocked the event loop/)
})

test('a process can join again during its last save', async (t) => {
  const joinAgain = `
    process.once('worker', async () => {
      const again = await join(options)
      console.log(String((await again.create('/later', '', { stat: true })).stat.czxid))
      await again.close()
    })`
  t.notRegex(await checkSaved(t, joinAgain), /without a last save/)
})
