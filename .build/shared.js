/** Paths, settings and steps that several scripts of this folder need. */
import { spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('..', import.meta.url))
/** The output of `tsc`. */
export const from = join(root, 'dist/lib')
export const SOURCES = ['lib', 'test', 'examples', 'benchmarks']
/** Says from which sources `dist` was made. Delete it to make the next build a complete one. */
export const SOURCE_STAMPS = join(root, 'dist/.sources.json')

/** Returns the level that the name of a test file shows: `short`, `slow` or `long`. */
export function levelOf(file) {
  return /\.(slow|long)\.test\.ts$/.exec(file)?.[1] ?? 'short'
}

/**
 * The short files of an area, such as `test/parts/recipes/`, share one process, because its start
 * takes longer than most of their tests. Returns `undefined` for a file with a process of its own.
 */
export function areaOf(file) {
  return levelOf(file) === 'short' ? /^([^/]+\/){1,3}/.exec(file)[0] : undefined
}

/** A shared process begins with this file, which must be loaded before any of `lib`. */
export const FIRST_IMPORT = 'test/fake-process.ts'

/** Arguments for Node that start the tools. On Windows, their commands would need a shell. */
export const NPM = process.env.npm_execpath
export const AVA = join(root, 'node_modules/ava/entrypoints/cli.mjs')
export const TSC = join(root, 'node_modules/typescript/bin/tsc')
export const BUILD = [NPM, 'run', '--silent', 'build']

/** The public entry points, relative to `dist/lib`. */
const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
export const publicEntries = Object.values(exports)
  .filter((target) => target.require !== undefined)
  .map((target) => slashed(relative(join(root, 'dist/commonjs'), join(root, target.require))))

export const common = {
  bundle: true,
  packages: 'external',
  platform: 'node',
  target: 'node20',
  logLevel: 'warning',
}

/** Ends this process if the program fails. */
export function runNode(args, cwd = root) {
  const { status } = spawnSync(process.execPath, args, { cwd, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

/** Installs the packages of a folder that has its own package.json, unless it has them already. */
export function installTools(folder) {
  const lock = join(folder, 'package-lock.json')
  const installed = join(folder, 'node_modules/.installed-lock.json')
  if (existsSync(installed) && readFileSync(installed).equals(readFileSync(lock))) return
  const flags = ['--include=dev', '--ignore-scripts', '--no-audit', '--no-fund']
  runNode([NPM, 'ci', '--prefix', folder, ...flags], folder)
  copyFileSync(lock, installed)
}

export function slashed(path) {
  return path.replaceAll(sep, '/')
}

/**
 * A module knows its own place by `import.meta.url`. In a bundle it gets the place that it would
 * have in `dist/module`.
 *
 * @param urlOf Returns an expression for the URL of that place, which is given relative to
 *   `dist/module`.
 */
export function places(urlOf) {
  return {
    name: 'places',
    setup({ onLoad }) {
      onLoad({ filter: /\.js$/ }, ({ path }) => {
        const text = readFileSync(path, 'utf8')
        const place = slashed(relative(from, path))
        // A primary process of 0.2.0 loads this one from its own place, with parameters in the URL.
        if (place === 'cluster/worker.js' || !text.includes('import.meta.url')) return undefined
        return { contents: text.replaceAll('import.meta.url', urlOf(place)) }
      })
    },
  }
}

/**
 * V8 keeps the source in memory. One character above U+00FF, even in a comment, doubles its size.
 */
export function escapeToAscii(file) {
  const escape = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  writeFileSync(file, readFileSync(file, 'utf8').replaceAll(/[\u0080-\uffff]/g, escape))
}
