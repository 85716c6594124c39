/** The last release refuses the files that today's code writes, and a backup is the way back. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts, temporaryDirectory } from '../../support.js'
import type { Task } from './replica-program.js'
import { NEW, OLD, command, filesIn, run, serve, stop, test, write } from './replicas.js'

function tool(name: 'backup' | 'restore', from: string, to: string): Task {
  return {
    call: [
      'app/tools/backup.js',
      name,
      from,
      to,
      ...(name === 'restore' ? [{ afterToken: 0 }] : []),
    ],
  }
}

test('an upgrade keeps the data, locks the last release out, and a backup leads back', async (t) => {
  const [dir, folder] = [temporaryDirectory(t), temporaryDirectory(t)]
  const at = (name: string): string => join(folder, name)
  const old = [await serve(t, OLD, { dir }), await serve(t, OLD, { dir })]
  t.is(await write(old[0]!), 1)
  t.is(await run(t, OLD, tool('backup', dir, at('old.backup'))), 'done')
  await stop(...old)

  const untouched = filesIn(dir)
  t.is(await run(t, NEW, { call: ['app/tools/read-state.js', 'inspect', dir] }), 'done')
  t.is(await run(t, NEW, tool('backup', dir, at('new.backup'))), 'done')
  t.deepEqual(filesIn(dir), untouched)

  const upgraded = await serve(t, NEW, { dir })
  t.is(await write(upgraded), 2)
  await upgraded.kill()
  t.is(await run(t, NEW, tool('restore', at('old.backup'), at('restored'))), 'done')
  for (const each of [dir, at('restored')]) {
    const before = filesIn(each)
    t.regex(await run(t, OLD, { join: { dir: each } }), /^NEWER_FORMAT/)
    // Nor may it take the outdated database of the observer.
    t.not(await run(t, OLD, tool('backup', each, at('stale.backup'))), 'done')
    t.deepEqual(filesIn(each), before)
  }
  t.regex(await run(t, OLD, tool('restore', at('new.backup'), at('refused'))), /^NEWER_FORMAT/)

  t.is(await run(t, OLD, tool('restore', at('old.backup'), at('back'))), 'done')
  t.is(await write(await serve(t, OLD, { dir: at('back') })), 2)
})

test("the last release refuses a listed member's directory, and a recovered one", async (t) => {
  const [dir, shared] = [temporaryDirectory(t), temporaryDirectory(t)]
  const listen = `tcp://127.0.0.1:${await freePorts(1)}`
  const listed = { dir, id: 1, listen, peers: { 1: listen }, secret: 'the secret of the test' }
  await stop(await serve(t, NEW, listed))
  const old = [await serve(t, OLD, { dir: shared }), await serve(t, OLD, { dir: shared })]
  await stop(...old)
  t.is(await run(t, NEW, { call: ['app/tools/recover.js', 'recover', shared, 2, [1]] }), 'done')
  for (const options of [listed, { dir: shared }]) {
    const before = filesIn(options.dir)
    t.regex(await run(t, OLD, { join: options }), /^NEWER_FORMAT/)
    t.deepEqual(filesIn(options.dir), before)
  }
})

test('the last release imports no znode of a new export, and its exports are read', async (t) => {
  const [oldDir, newDir] = [temporaryDirectory(t), temporaryDirectory(t)]
  const file = join(temporaryDirectory(t), 'export.jsonl')
  const [old, upgraded] = [
    await serve(t, OLD, { dir: oldDir }),
    await serve(t, NEW, { dir: newDir }),
  ]
  await write(old)
  writeFileSync(file, (await command(t, OLD, 'export', '/', '--dir', oldDir)).stdout)
  t.like(await command(t, NEW, 'import', '/', '--dir', newDir, file), { code: 0 })
  t.is(await write(upgraded), 2)
  writeFileSync(file, (await command(t, NEW, 'export', '/', '--dir', newDir)).stdout)
  t.regex(
    (await command(t, OLD, 'import', '/', '--dir', oldDir, file)).stderr,
    /:1: .*"exportFormat"/,
  )
  t.is(await write(old), 2)
  t.like(await command(t, OLD, 'export', '/', '--dir', newDir), { stdout: '' })
})
