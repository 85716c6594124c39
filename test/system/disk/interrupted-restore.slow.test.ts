/** A restore whose process is killed at any step. */
import fs, { cpSync, existsSync, readdirSync, statSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join as path } from 'node:path'
import test from 'ava'
import { backup, restore } from '../../../lib/admin/index.js'
import { incompleteIn } from '../../../lib/shell/directory/ensemble-file.js'
import { recoverState } from '../../../lib/app/tools/inspect.js'
import { join } from '../../../lib/index.js'
import { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'
import { temporaryDirectory } from '../../support.js'

const VOTERS = [1, 2]
const REFUSAL = { code: 'DAMAGED', message: /Run the same restore again/ }

function filesOf(ids: readonly number[]): string[] {
  return ids.flatMap((id) => [`${id}.db`, `${id}.db.witness`])
}

function databaseFilesIn(dir: string): string[] {
  return readdirSync(dir).filter((name) => /\.db\b/.test(name))
}

/** Returns a fingerprint of the directory that changes whenever a file does. */
function stateOf(dir: string): string {
  const files = readdirSync(dir).map((name) => {
    const { size, mtimeMs } = statSync(path(dir, name))
    return [name, size, mtimeMs]
  })
  return JSON.stringify(files)
}

/** Runs `work`, and calls `before` at each step that changes files. */
async function stepwise(before: () => void, work: () => Promise<unknown>): Promise<void> {
  const undo: (() => void)[] = []
  let isInside = false
  const watch = (target: object, names: readonly string[]): void => {
    for (const name of names) {
      const original: unknown = Reflect.get(target, name)
      const watched = function (this: unknown, ...args: unknown[]): unknown {
        if (!isInside) {
          isInside = true
          before()
          isInside = false
        }
        return Reflect.apply(original as () => unknown, this, args)
      }
      Reflect.set(target, name, watched)
      undo.push(() => Reflect.set(target, name, original))
    }
  }
  watch(fs, ['renameSync', 'linkSync', 'rmSync', 'fsyncSync'])
  watch(SqliteStorage.prototype, ['open', 'write', 'close'])
  syncBuiltinESMExports()
  try {
    await work()
  } finally {
    for (const each of undo) each()
    syncBuiltinESMExports()
  }
}

test.serial(
  'a restore that is killed at any step can be run again, and no replica starts before',
  async (t) => {
    const dir = temporaryDirectory(t)
    const zk = await join({ dir: path(dir, 'old') })
    await zk.create('/a', 'x')
    const file = path(dir, 'file')
    await backup(zk, file)
    await zk.close()

    const place = path(dir, 'new')
    const copies: string[] = []
    // The files that the process would leave if it were killed now.
    let state = ''
    const copy = (): void => {
      const before = state
      state = existsSync(place) ? stateOf(place) : ''
      if (state === before) return
      const to = path(dir, `killed-${copies.length}`)
      cpSync(place, to, { recursive: true })
      copies.push(to)
    }
    await stepwise(copy, () => restore(file, place, { afterToken: 'none', voterIds: VOTERS }))
    const { digest } = (await recoverState(place, 1)).tree

    const isComplete = async (each: string): Promise<boolean> => {
      const states = await Promise.all(VOTERS.map((id) => recoverState(each, id)))
      return states.every(({ tree }) => tree.digest === digest)
    }
    // The last step only syncs the removal of the marker, so the restore is already complete.
    t.true(await isComplete(copies.pop()!))
    let incomplete = 0
    for (const killed of copies) {
      if (databaseFilesIn(killed).includes('1.db')) {
        incomplete += 1
        const opened = join({ dir: killed, size: VOTERS.length })
        t.teardown(() => opened.then((replica) => replica.close()).catch(() => undefined))
        await t.throwsAsync(opened, REFUSAL)
        await t.throwsAsync(backup(killed, file), REFUSAL)
      }
      await restore(file, killed, { afterToken: 'none', voterIds: VOTERS })
      t.true(await isComplete(killed))
      t.deepEqual(databaseFilesIn(killed), filesOf(VOTERS))
    }
    t.true(incomplete > 10)
    const restored = await join({ dir: copies.at(-1)!, size: VOTERS.length })
    t.teardown(() => restored.close())
    t.is(restored.getDataSync('/a', { encoding: 'utf8' }).data, 'x')
  },
)

test.serial('a second attempt with fewer voters leaves nothing of the first', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir: path(dir, 'old') })
  const file = path(dir, 'file')
  await backup(zk, file)
  await zk.close()
  const place = path(dir, 'new')
  const killed = path(dir, 'killed')
  const copy = (): void => {
    if (existsSync(path(place, '2.db')) && incompleteIn(place).length > 0)
      cpSync(place, killed, { recursive: true })
  }
  await stepwise(copy, () => restore(file, place, { afterToken: 'none', voterIds: VOTERS }))
  // A member that is configured with `peers` is refused too.
  const listen = `unix:${path(dir, 'socket')}`
  await t.throwsAsync(join({ dir: killed, id: 1, listen, peers: { 1: listen } }), REFUSAL)
  await restore(file, killed, { afterToken: 'none', voterIds: [1] })
  t.deepEqual(databaseFilesIn(killed), filesOf([1]))
})
