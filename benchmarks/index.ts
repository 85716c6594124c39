/** `npm run bench`: runs all benchmarks, or those that the arguments name. Each has its own process, and so its own heap. */
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const ALL = [
  'host-cost',
  'read-path',
  'write-path',
  'many-processes',
  'read-write-mix',
  'links',
  'client',
  'restart',
  'memory',
  'full-state',
  'recipes',
  'redis',
  'recipes-beside-redis',
  'queue',
  'web-requests',
  'large-store',
  'names',
]
const given = process.argv.slice(2)
const firstOption = given.findIndex((word) => word.startsWith('--'))
/** The options follow the names, and each benchmark gets them. */
const options = firstOption < 0 ? [] : given.splice(firstOption)
const unknown = given.find((name) => !ALL.includes(name))
if (unknown !== undefined) {
  console.error(`expected some of ${ALL.join(', ')}, found ${unknown}`)
  process.exit(2)
}

for (const name of given.length > 0 ? given : ALL) {
  const entry = fileURLToPath(new URL(`./${name}.js`, import.meta.url))
  const code = await new Promise((resolve) => {
    spawn(process.execPath, [entry, ...options], { stdio: 'inherit' }).once('exit', resolve)
  })
  if (code !== 0) {
    process.exitCode = 1
    break
  }
}
