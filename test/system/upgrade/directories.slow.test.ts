/** Processes of the last release and of today's code never work in the same directory. */
import { join } from 'node:path'
import type { JoinOptions } from '../../../lib/index.js'
import { freePorts, temporaryDirectory } from '../../support.js'
import type { Task } from './replica-program.js'
import { NEW, OLD, REFUSED, filesIn, outcomeOf, run, serve, start } from './replicas.js'
import { stop, suspend, test, warned, write } from './replicas.js'

const KINDS: Record<string, (dir: string, port: number) => JoinOptions> = {
  'a shared directory': (dir) => ({ dir }),
  "a listed member's directory": (dir, port) => {
    const listen = `tcp://127.0.0.1:${port}`
    return { dir, id: 1, listen, peers: { 1: listen }, secret: 's'.repeat(32) }
  },
  "an instance's directory": (dir, port) => {
    const address = `127.0.0.1:${port}`
    return {
      dir,
      discover: [address],
      listen: `tcp://${address}`,
      founders: 1,
      secret: 's'.repeat(32),
    }
  },
}

function toolsOn(dir: string, file: string): Task[] {
  return [
    { call: ['app/tools/backup.js', 'backup', dir, file] },
    { call: ['app/tools/backup.js', 'restore', file, dir, { afterToken: 0 }] },
    { call: ['app/tools/recover.js', 'recover', dir, 2, [1]] },
    { call: ['app/tools/read-state.js', 'inspect', dir] },
  ]
}

for (const [kind, optionsOf] of Object.entries(KINDS)) {
  test(`in ${kind}, the release that comes second is refused and changes nothing`, async (t) => {
    const dir = temporaryDirectory(t)
    const options = optionsOf(dir, await freePorts(1))
    const old = await serve(t, OLD, options)
    t.regex(await run(t, NEW, { join: options }), REFUSED)
    t.is(await write(old), 1)
    await suspend(old.process)
    const before = filesIn(dir)
    t.regex(await run(t, NEW, { join: options }), REFUSED)
    t.deepEqual(filesIn(dir), before)
    await old.kill()

    const upgraded = await serve(t, NEW, options)
    t.is(await write(upgraded), 2)
    if ('peers' in options) {
      // The last release reads no common file here. It takes a slot of its own, and gets no link.
      const stray = start(t, OLD, { join: options })
      await warned(stray, /waits for/)
      t.is(await write(await serve(t, NEW, options)), 3)
      t.deepEqual(stray.lines, [])
    } else {
      await suspend(upgraded.process)
      const after = filesIn(dir)
      t.regex(await run(t, OLD, { join: options }), /^NEWER_FORMAT/)
      t.deepEqual(filesIn(dir), after)
    }
  })
}

test('an old process that only observes keeps new ones out', async (t) => {
  const dir = temporaryDirectory(t)
  const voter = await serve(t, OLD, { dir })
  await serve(t, OLD, { dir, observer: true })
  await stop(voter)
  t.regex(await run(t, NEW, { join: { dir } }), REFUSED)
})

for (const state of ['an empty', 'an old']) {
  test(`of processes that start together in ${state} directory, only one release serves`, async (t) => {
    const dir = temporaryDirectory(t)
    if (state === 'an old') await stop(await serve(t, OLD, { dir }))
    const children = [OLD, NEW, NEW].map((build) => start(t, build, { join: { dir } }))
    const outcomes = await Promise.all(children.map(outcomeOf))
    const codes = outcomes.map((outcome) => outcome.split(':')[0]).join()
    t.regex(codes, /^(NEWER_FORMAT,done,done|done(,INCOMPATIBLE_RELEASE){2})$/, outcomes.join())
  })
}

test("the tools refuse a directory that the other release's processes use", async (t) => {
  const [dir, file] = [temporaryDirectory(t), join(temporaryDirectory(t), 'backup')]
  const old = await serve(t, OLD, { dir })
  await suspend(old.process)
  const before = filesIn(dir)
  for (const task of toolsOn(dir, file)) t.regex(await run(t, NEW, task), REFUSED)
  t.deepEqual(filesIn(dir), before)
  await old.kill()

  const upgraded = await serve(t, NEW, { dir })
  const [backup, restore, recover] = toolsOn(dir, file)
  t.regex(await run(t, OLD, backup!), /^SLOT_TAKEN/)
  await suspend(upgraded.process)
  const after = filesIn(dir)
  for (const task of [restore!, recover!]) t.not(await run(t, OLD, task), 'done')
  t.deepEqual(filesIn(dir), after)
})
