/**
 * Runs one task with the library of one release, and prints `done` or the code of its error. A
 * replica stays until SIGTERM, and answers SIGUSR2 with a write.
 */
import { codeOf, reasonOf } from '../../../lib/core/base/kind.js'
import type * as Library from '../../../lib/index.js'
import { entryPointOf } from '../releases/entry-point.js'

export type Task =
  | { readonly join: Library.JoinOptions }
  /** A module below `lib/`, one of its functions, and the arguments. */
  | { readonly call: readonly [string, string, ...unknown[]] }

const library = process.argv[2]!
const task = JSON.parse(process.argv[3]!) as Task

async function serve(options: Library.JoinOptions): Promise<void> {
  const { join } = (await import(entryPointOf(library))) as typeof Library
  const zk = await join({ ...options, resume: true })
  process.on('SIGTERM', () => void zk.drain().then(() => process.exit()))
  process.on('SIGUSR2', () => {
    void zk.create('/written-', '', { sequential: true }).then(async () => {
      const { children } = await zk.getChildren('/')
      return console.log(`has ${children.filter((name) => name.startsWith('written')).length}`)
    })
  })
}

async function call(file: string, name: string, ...args: unknown[]): Promise<void> {
  const module = (await import(`${library}${file}`)) as Record<string, (...a: unknown[]) => unknown>
  await module[name]!(...args)
}

try {
  await ('join' in task ? serve(task.join) : call(...task.call))
  console.log('done')
} catch (error) {
  console.log(`${codeOf(error)}: ${reasonOf(error)}`)
}
