// What each release has stored (write-stored-service.ts) reads as the release itself has read it.
// The tests use only the public API, and change only copies.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import { restore } from '../../../lib/admin/index.js'
import * as main from '../../../lib/index.js'
import * as recipes from '../../../lib/recipes/index.js'
import { vivarium } from '../../parts/cli/support.js'
import { stopAfterOneStep } from '../../parts/recipes/queue/old-znodes.js'
import { rootPath, temporaryDirectory } from '../../support.js'
import { optionsOf, unpack } from './service-forms.js'
import type { Form } from './service-forms.js'
import { TIMED_QUEUES, YEAR_MS, awaitExpiry, limitOf } from './service-reading.js'
import { read, readShared, textOf } from './service-reading.js'
import type { Expected, Jobs, Reading } from './service-reading.js'

const STORED = rootPath('test/system/releases/stored')

/** Most tests wait for the sessions of a killed process to expire, so a few run at once. */
const lanes: Promise<unknown>[] = Array.from({ length: 6 }, () => Promise.resolve())

function testInLane(title: string, run: (t: ExecutionContext) => Promise<void>): void {
  test(title, (t) => {
    const running = lanes.shift()!.then(() => run(t))
    lanes.push(running.catch(() => undefined))
    return running
  })
}

function copyOf(t: ExecutionContext, version: string, name: string): string {
  const copy = temporaryDirectory(t)
  unpack(pathOf(STORED, version, 'service', name), copy)
  return copy
}

async function withService(
  form: Form,
  options: main.JoinOptions,
  use: (zk: main.Session) => Promise<void>,
): Promise<void> {
  const all = await optionsOf(form, options.dir)
  const joins = all.map((each) => main.join({ ...options, ...each, sessionTimeout: 60_000 }))
  const sessions = await Promise.all(joins)
  try {
    await use(sessions[0]!)
  } finally {
    await Promise.all(sessions.map((zk) => zk.close()))
  }
}

/** Leaves out the fields that `expected` lacks, because its release could not read them. */
function narrowed(actual: unknown, expected: unknown): unknown {
  if (Array.isArray(actual) && Array.isArray(expected))
    return actual.map((each, index) => narrowed(each, expected[index]))
  if (!actual || !expected || typeof actual !== 'object' || typeof expected !== 'object')
    return actual
  const entries = Object.entries(expected)
  return Object.fromEntries(
    entries.map(([name, value]) => [name, narrowed(Reflect.get(actual, name), value)]),
  )
}

/** @param limitMs The interval after which the stored limit forgets its use. */
function compare(t: ExecutionContext, actual: object, expected: Expected[string], limitMs: number) {
  const reading = { ...expected.reading }
  if (Date.now() > expected.writtenAt + limitMs) delete reading.remaining
  t.deepEqual(narrowed(JSON.parse(JSON.stringify(actual)), reading), reading)
}

/** An import moves due times by its own duration, so only their day is compared. */
function withDueDays<T>(value: T): T {
  return JSON.parse(JSON.stringify(value), (name, each) =>
    name === 'dueAt' && each !== null ? each.slice(0, 10) : each,
  )
}

/** After an import, the releases have listed waiting jobs by name, and not in their order. */
function inOrderOf(original: Reading, imported: Reading): Reading {
  type Listed = { readonly waiting?: { readonly value: string }[] } | null | undefined
  const entries = Object.entries(imported).map(([name, reading]) => {
    const [order, waiting] = [(original[name] as Listed)?.waiting, (reading as Listed)?.waiting]
    const sorted = order?.map(({ value }) => waiting?.find((job) => job.value === value))
    return [name, sorted ? { ...(reading as Listed), waiting: sorted } : reading]
  })
  return Object.fromEntries(entries)
}

/** Lists each job that was put, also if its release had no `list`. */
async function checkListing(t: ExecutionContext, zk: main.Session, jobs: Jobs): Promise<void> {
  for (const [path, { waiting, delayed, dead }] of Object.entries(jobs)) {
    await using queue = new recipes.Queue(zk, path)
    const list = async (...states: ('waiting' | 'delayed' | 'dead')[]): Promise<string[]> => {
      const values = []
      for (const state of states)
        for await (const { data } of queue.list(state)) values.push(textOf(data))
      return values.toSorted()
    }
    t.deepEqual(await list('waiting', 'delayed'), [...waiting, ...delayed].toSorted(), path)
    t.deepEqual(await list('dead'), dead.toSorted(), path)
    if (TIMED_QUEUES.includes(path)) continue
    const counts = { waiting: waiting.length, delayed: delayed.length, dead: dead.length }
    t.like(await queue.counts(), { ...counts, running: 0 }, path)
  }
}

/** Converts a queue with a new session for each step, which ends without learning the outcome. */
async function convertInSteps(zk: main.Session, path: string): Promise<void> {
  for (let outcome: unknown = 'stopped'; outcome === 'stopped';) {
    const session = await zk.replica.openSession()
    const counting = new recipes.Queue(session, path).counts()
    outcome = await Promise.race([stopAfterOneStep(session), counting])
    await session.close({ timeout: 0 })
  }
}

for (const version of readdirSync(STORED)) {
  const folder = pathOf(STORED, version, 'service')
  const {
    backup,
    export: exported,
    open,
    ...forms
  } = JSON.parse(readFileSync(pathOf(folder, 'expected.json'), 'utf8'), (name, value) =>
    // 0.9.0 has reported whether a quota has a reserve, which now all have.
    name === 'reserve' ? undefined : value,
  ) as Expected

  const check = async (t: ExecutionContext, zk: main.Session, expected: Expected[string]) => {
    await awaitExpiry(zk)
    await checkListing(t, zk, expected.jobs)
    const isImported = expected === exported
    const reading = await read({ version, main, recipes }, zk, expected.jobs, isImported)
    const { interval } = limitOf(version)
    if (!isImported) return compare(t, reading, expected, interval)
    // The import of 0.1.0 has lost the next sequence number, so the original's applies.
    const stored = forms['only-voter']!.reading
    const original = { ...inOrderOf(stored, expected.reading), next: stored.next }
    compare(t, withDueDays(reading), { ...expected, reading: withDueDays(original) }, interval)
  }

  for (const ending of ['closed', 'killed']) {
    for (const [form, expected] of Object.entries(forms)) {
      testInLane(`${version}: a ${ending} directory opens whole: ${form}`, (t) => {
        const dir = copyOf(t, version, `${form}-${ending}`)
        return withService(form as Form, { dir }, (zk) => check(t, zk, expected))
      })
    }
    if (open === undefined) continue
    testInLane(`${version}: open finds its data in a ${ending} directory`, async (t) => {
      const dir = copyOf(t, version, `open-${ending}`)
      await using shared = await main.open({ dir, sessionTimeout: 60_000 })
      compare(t, await readShared(shared), open, YEAR_MS)
    })
  }

  testInLane(`${version}: jobs are whole if their conversion is cut off after each step`, (t) =>
    withService('only-voter', { dir: copyOf(t, version, 'only-voter-killed') }, async (zk) => {
      const expected = forms['only-voter']!
      // The sessions of the killed process have not expired yet.
      await Promise.all(Object.keys(expected.jobs).map((path) => convertInSteps(zk, path)))
      await check(t, zk, expected)
    }),
  )

  if (backup === undefined || exported === undefined) continue

  testInLane(`${version}: a backup with running jobs is restored whole`, async (t) => {
    const dir = temporaryDirectory(t)
    await restore(pathOf(copyOf(t, version, 'files'), 'state.backup'), dir, { afterToken: 'none' })
    await withService('only-voter', { dir }, (zk) => check(t, zk, backup))
  })

  testInLane(`${version}: an export is imported whole`, async (t) => {
    const [dir, file] = [temporaryDirectory(t), pathOf(copyOf(t, version, 'files'), 'export.jsonl')]
    await withService('only-voter', { dir }, async (zk) => {
      const { code, stderr } = await vivarium(['import', '--plain', '--dir', dir, '/app', file])
      t.is(code, 0, stderr)
      await check(t, zk, exported)
    })
  })

  if (!existsSync(pathOf(folder, 'archive'))) continue

  testInLane(`${version}: an empty instance restores the archive whole`, (t) => {
    const options = { dir: temporaryDirectory(t), archive: copyOf(t, version, 'archive') }
    return withService('instance', options, (zk) => check(t, zk, forms.instance!))
  })
}
