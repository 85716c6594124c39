/** `npm run watch`: like `npm run quick`, again after each change of a source file. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, statSync, watch } from 'node:fs'
import { join } from 'node:path'
import { SOURCES, root } from './shared.js'

/** An editor saves a file in several steps. */
const SETTLE_MS = 200

function below(folder) {
  return readdirSync(join(root, folder), { recursive: true }).map((name) => join(folder, name))
}

function buildAndTest() {
  const args = ['.build/test.js', ...process.argv.slice(2)]
  return once(spawn(process.execPath, args, { cwd: root, stdio: 'inherit' }), 'exit')
}

async function runAfterEachChange() {
  let watchers = []
  let isChanged = true
  for (;;) {
    if (isChanged) {
      isChanged = false
      // Each folder has its own watcher, because Node 20 loses files in a recursive one.
      // They are replaced, because a folder may have been deleted and created again.
      for (const watcher of watchers) watcher.close()
      watchers = SOURCES.flatMap((folder) => [folder, ...below(folder)])
        .filter((path) => statSync(path, { throwIfNoEntry: false })?.isDirectory())
        .map((path) => watch(path, (_, name) => (isChanged ||= !/^\.|~$/.test(name ?? ''))))
      await buildAndTest()
      console.log('Waiting for a change. Ctrl-C ends this.')
    }
    await new Promise((resolve) => setTimeout(resolve, SETTLE_MS))
  }
}

await runAfterEachChange()
