/** Test runners and bundlers for `npm run install-matrix`, configured as their manuals say. */

const IMPORTS = `
import { mkdtempSync, rmSync } from 'node:fs'
import { join, ZooKeeperError } from 'vivarium'
import { Lock } from 'vivarium/recipes'
`

const REQUIRES = `
const { mkdtempSync, rmSync } = require('node:fs')
const { join, ZooKeeperError } = require('vivarium')
const { Lock } = require('vivarium/recipes')
`

/** The directory exists, and bytes and a signal come from the runner's realm. */
const BODY = `
test('joins', async () => {
  const dir = mkdtempSync('./data-')
  const zk = await join({ dir, signal: new AbortController().signal })
  await zk.create('/a', new Uint8Array([1, 2]))
  const error = await zk.create('/a').catch((refused) => refused)
  expect(error).toBeInstanceOf(ZooKeeperError)
  expect(await new Lock(zk, '/lock').with(async () => 'held')).toBe('held')
  await zk.close()
  rmSync(dir, { recursive: true })
}, 60_000)
`

export function testFor(file: string): string {
  if (file.endsWith('.cjs')) return REQUIRES + BODY
  return (file.startsWith('vitest') ? "import { expect, test } from 'vitest'" : '') + IMPORTS + BODY
}

interface Runner {
  readonly name: string
  readonly file: string
  readonly args: readonly string[]
}

const JEST = ['node_modules/jest/bin/jest.js', '--rootDir=jest', '--transform={}']
const VITEST = ['node_modules/vitest/vitest.mjs', 'run', '--root=vitest']
/** By default, jsdom selects the browser exports of packages. */
const JSDOM = ['--env=jsdom', '--testEnvironmentOptions={"customExportConditions":["node"]}']
const COMMONJS = '--testMatch=**/*.test.cjs'
const MODULES = '--testMatch=**/*.test.mjs'
const VM = '--experimental-vm-modules'

export const RUNNERS: readonly Runner[] = [
  { name: 'Jest, CommonJS', file: 'jest/a.test.cjs', args: [...JEST, COMMONJS] },
  { name: 'Jest, ES modules', file: 'jest/a.test.mjs', args: [VM, ...JEST, MODULES] },
  { name: 'Jest with jsdom', file: 'jest/a.test.cjs', args: [...JEST, COMMONJS, ...JSDOM] },
  { name: 'Vitest', file: 'vitest/a.test.mjs', args: VITEST },
  {
    name: 'Vitest with jsdom',
    file: 'vitest/a.test.mjs',
    args: [...VITEST, '--environment=jsdom'],
  },
]

interface Bundler extends Runner {
  readonly config?: string
  /** The expected output of the bundled program. */
  readonly expected: RegExp
}

const ADVICE = /^INSTALLATION .*--external:vivarium/
const JOINED = /^joined$/

function esbuild(format: 'cjs' | 'esm', isExternal: boolean): Bundler {
  const file = `esbuild-${isExternal ? 'external' : 'whole'}.${format === 'esm' ? 'mjs' : 'cjs'}`
  const options = ['--bundle', '--platform=node', `--format=${format}`, `--outfile=out/${file}`]
  const external = isExternal ? ['--external:vivarium'] : []
  return {
    name: `esbuild, ${format}, ${isExternal ? 'vivarium left out' : 'vivarium inside'}`,
    file,
    args: ['node_modules/esbuild/bin/esbuild', 'module.mjs', ...options, ...external],
    expected: isExternal ? JOINED : ADVICE,
  }
}

function webpack(isExternal: boolean): Bundler {
  const file = `webpack-${isExternal ? 'external' : 'whole'}.cjs`
  const externals = isExternal ? 'externals: [/^vivarium/], externalsType: "commonjs",' : ''
  return {
    name: `webpack, ${isExternal ? 'vivarium left out' : 'vivarium inside'}`,
    file,
    config: `
const webpack = require('webpack')
const output = { path: __dirname + '/out', filename: '${file}' }
const options = { mode: 'production', target: 'node', entry: './module.mjs', ${externals} output }
webpack(options, (error, stats) => {
  if (error || stats.hasErrors()) throw error ?? new Error(stats.toString())
})`,
    args: [`${file}.config.cjs`],
    expected: isExternal ? JOINED : ADVICE,
  }
}

export const BUNDLERS: readonly Bundler[] = [
  esbuild('cjs', false),
  esbuild('esm', false),
  esbuild('cjs', true),
  esbuild('esm', true),
  webpack(false),
  webpack(true),
]
