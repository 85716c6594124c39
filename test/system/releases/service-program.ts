/** Runs one step of write-stored-service.ts with the code of a release, and then kills itself. */
import { execFile, spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type * as Admin from '../../../lib/admin/index.js'
import type * as Joining from '../../../lib/app/join/join.js'
import type { Session } from '../../../lib/index.js'
import { eventually } from '../../support.js'
import { isSince, optionsOf, pack } from './service-forms.js'
import type { Form } from './service-forms.js'
import { awaitExpiry, read, readShared } from './service-reading.js'
import type { Jobs, Release } from './service-reading.js'
import { Writer, writeShared } from './service-writing.js'

export interface Task {
  readonly version: string
  /** URL of the release's compiled `lib/`. */
  readonly library: string
  readonly step: 'crash' | 'vote' | 'write' | 'read' | 'restore' | 'import'
  readonly form: Form
  /** The folder of the data directories, the backup, the export and the archive. */
  readonly work: string
  readonly output: string
  readonly jobs: Jobs
}

const task = JSON.parse(process.argv[2]!) as Task
const { version, library, step, form, work, output, jobs } = task
const [main, recipes] = [
  await import(`${library}index.js`),
  await import(`${library}recipes/index.js`),
]
const release: Release = { version, main, recipes }
const dir = `${work}/${step === 'restore' || step === 'import' ? step : form}`
const [backupFile, exportFile] = [`${work}/files/state.backup`, `${work}/files/export.jsonl`]
const hasArchive = form === 'instance' && isSince(version, '0.4.0')
/** The processes that found a shared directory together with this one. */
const voters: ChildProcess[] = []

const loadAdmin = (): Promise<typeof Admin> => import(`${library}admin/index.js`)

function vivarium(...args: string[]): Promise<{ stdout: string }> {
  const command = fileURLToPath(`${library}cli/index.js`)
  return promisify(execFile)(process.execPath, [command, ...args], { maxBuffer: 2 ** 26 })
}

async function start(): Promise<Session[]> {
  const all = await optionsOf(form, dir)
  if (form === 'only-voter' && step === 'write') {
    const folder = existsSync(new URL('app', library)) ? 'app/join' : 'session'
    const { joinWith } = (await import(`${library}${folder}/join.js`)) as typeof Joining
    const bounds = { logBytesBeforeSnapshot: 2 ** 21, logBytesRetained: 1024 }
    return [await joinWith(all[0]!, { bounds })]
  }
  const archive = hasArchive && { archive: `${work}/archive` }
  return Promise.all(all.map((options) => release.main.join({ ...options, ...archive })))
}

async function write(): Promise<Jobs> {
  if (form === 'open') {
    await writeShared(await release.main.open({ dir, sessionTimeout: 5000 }))
    return {}
  }
  while (form === 'shared' && voters.length < 2) {
    const args = [process.argv[1]!, JSON.stringify({ ...task, step: 'vote' })]
    voters.push(spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] }))
  }
  const zk = (await start())[0]!
  const writer = new Writer(release, zk)
  if (form === 'resized') await zk.replica.reconfigure({ size: 3 })
  if (step === 'crash') await writer.runPoison(true)
  else if (form !== 'only-voter') await writer.writeSample()
  else {
    await writer.writeAll()
    if (isSince(version, '0.1.0')) await (await loadAdmin()).backup(zk, backupFile)
  }
  return writer.jobs
}

/** Recovers from the kill, packs the closed directory, and reads it. */
async function closeAndRead(): Promise<unknown> {
  if (form === 'open') {
    const shared = await release.main.open({ dir })
    const mails = shared.queue('mails')
    await eventually('no job runs', async () => (await mails.counts()).running === 0, 60_000)
    await shared.close()
    pack(dir, `${output}/open-closed`)
    return readShared(await release.main.open({ dir }))
  }
  const sessions = await start()
  await awaitExpiry(sessions[0]!)
  if (form === 'only-voter' && isSince(version, '0.1.0')) {
    const { stdout } = await vivarium('export', '--dir', dir, '/app')
    await writeFile(exportFile, stdout)
  }
  await Promise.all(sessions.map((zk) => zk.close()))
  pack(dir, `${output}/${form}-closed`)
  if (hasArchive) pack(`${work}/archive`, `${output}/archive`)
  return read(release, (await start())[0]!, jobs)
}

async function vote(): Promise<never> {
  process.on('disconnect', () => process.exit(1))
  await start()
  return new Promise(() => {})
}

async function restoreAndRead(): Promise<unknown> {
  if (step === 'restore') await (await loadAdmin()).restore(backupFile, dir, { afterToken: 0 })
  const zk = (await start())[0]!
  if (step === 'import') await vivarium('import', '--dir', dir, '/app', exportFile)
  await awaitExpiry(zk)
  return read(release, zk, jobs, step === 'import')
}

const steps = { crash: write, vote, write, read: closeAndRead }
const result = await (step === 'restore' || step === 'import' ? restoreAndRead : steps[step])()
await writeFile(`${work}/result.json`, JSON.stringify(result))
for (const voter of voters) voter.kill('SIGKILL')
process.kill(process.pid, 'SIGKILL')
