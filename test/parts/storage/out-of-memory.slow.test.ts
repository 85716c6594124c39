/**
 * Without a limit on the state, a replica's thread can run out of memory. It reports that, and
 * loses no data.
 */
import { spawnSync } from 'node:child_process'
import test from 'ava'
import { temporaryDirectory } from './support.js'

const LIBRARY = new URL('../../../module/index.js', import.meta.url).href

/**
 * Joins, and creates znodes with long names up to a number. Prints how many existed before and
 * exist now, or the error.
 *
 * The application's thread holds the same names. With an equal limit, it could run out of memory
 * first. A flag that is set at run time limits only the threads that start later.
 */
const PROGRAM = `
  import { setFlagsFromString } from 'node:v8'
  import { join } from ${JSON.stringify(LIBRARY)}
  const [dir, count, heapMib] = process.argv.slice(1)
  setFlagsFromString('--max-old-space-size=' + heapMib)
  const name = 'n'.repeat(4000)
  let [found, resolved, reason] = [0, 0]
  try {
    const zk = await join({ dir, maxStateBytes: Infinity })
    found = (await zk.getChildren('/')).children.filter((each) => each.startsWith(name)).length
    for (resolved = found; resolved < Number(count); resolved += 100) {
      const paths = Array.from({ length: 100 }, (_, index) => '/' + name + (resolved + index))
      await Promise.all(paths.map((path) => zk.create(path)))
    }
    await zk.close()
  } catch (error) {
    reason = (error.cause ?? error).message
  }
  console.log(JSON.stringify({ found, resolved, reason }))`

interface Result {
  readonly found: number
  readonly resolved: number
  readonly reason?: string
}

function run(heapMib: number, dir: string, count: number): Result {
  const flags = ['--max-old-space-size=300', '--input-type=module', '-e', PROGRAM]
  const args = [...flags, dir, String(count), String(heapMib)]
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  if (stdout === '') throw new Error(stderr)
  return JSON.parse(stdout) as Result
}

test('a replica whose thread is out of memory names the flag that helps, and the flag helps', (t) => {
  const dir = temporaryDirectory(t)
  const small = run(30, dir, 100_000)
  t.regex(small.reason ?? '', /does not fit.*heap.*limit is \d+ MiB.*--max-old-space-size/)
  const large = run(300, dir, small.resolved + 1000)
  t.is(large.reason, undefined)
  t.true(large.found >= small.resolved, 'nothing that was resolved is lost')
})
