/** Programs under `node --watch`. From Node 24.16 on, it also makes threads report their files. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { Child, rootPath, temporaryDirectory } from '../../support.js'

const PRIMARY = `
import { startWorkers } from 'vivarium/cluster'
await startWorkers({ exec: 'job.mjs', workers: 2 })`

const jobOf = (text: string): string => `
import { open } from 'vivarium'
const shared = await open()
shared.schedule('report', '* * * * * *', () => console.log('\\n${text}'))`

for (const [where, file] of Object.entries({ 'one process': 'job.mjs', workers: 'primary.mjs' })) {
  test(`under --watch a job runs in ${where}, and its new code runs after an edit`, async (t) => {
    const cwd = temporaryDirectory(t)
    mkdirSync(join(cwd, 'node_modules'))
    symlinkSync(rootPath(), join(cwd, 'node_modules/vivarium'))
    writeFileSync(join(cwd, 'primary.mjs'), PRIMARY)
    writeFileSync(join(cwd, 'job.mjs'), jobOf('old'))
    const watcher = Child.start(t, file, [], { cwd, execArgv: ['--watch'] })
    // After SIGKILL, the watcher would leave its program running.
    t.teardown(() => watcher.kill('SIGTERM'))
    await watcher.said('old')
    writeFileSync(join(cwd, 'job.mjs'), jobOf('new'))
    await t.notThrowsAsync(watcher.said('new'))
  })
}
