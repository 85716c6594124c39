/** The arguments of `npm run bench`. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import test from 'ava'
import { rootPath } from '../support.js'

const bench = (...args: string[]) =>
  promisify(execFile)(process.execPath, [rootPath('dist/benchmarks/index.js'), ...args])

test('a benchmark with sizes runs with the given one', async (t) => {
  t.timeout(300_000)
  t.regex((await bench('large-store', '123')).stdout, /^123 /m)
})

test('a benchmark without sizes refuses a number', async (t) => {
  await t.throwsAsync(bench('recipes', '32000'), { code: 2, message: /found 32000/ })
})
