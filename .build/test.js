/**
 * Builds and runs tests: `node .build/test.js [--rest] [--long] [PATH …] [flags of AVA]`.
 *
 * It runs the short set, or else the files `*.slow.test.ts` or `*.long.test.ts` that the flags
 * choose. A path is a source file or a folder. Paths and `--match` select from all levels.
 */
import { spawnSync } from 'node:child_process'
import { readdirSync, writeFileSync } from 'node:fs'
import { posix, relative, resolve } from 'node:path'
import { updateBundles, updateModules } from './output.js'
import { AVA, FIRST_IMPORT, areaOf, levelOf, root, slashed } from './shared.js'

const FLAG_WITH_VALUE = /^(--(match|timeout|concurrency|config)|-[mTc])$/
const LEVELS = new Map([
  ['--rest', 'slow'],
  ['--long', 'long'],
])

const words = process.argv.slice(2)
const levels = words.flatMap((word) => LEVELS.get(word) ?? [])
const given = words.filter((word) => !LEVELS.has(word))
const isFlag = (word, at) => word.startsWith('-') || FLAG_WITH_VALUE.test(given[at - 1])
const flags = given.filter(isFlag)
const paths = given.filter((word, at) => !isFlag(word, at))
const hasMatch = flags.some((flag) => /^(-m$|--match)/.test(flag))

const ALL = readdirSync('test', { recursive: true })
  .map((name) => `test/${slashed(name)}`)
  .filter((file) => file.endsWith('.test.ts'))

const built = (file) => `dist/${file.replace(/\.ts$/, '.js')}`

function testsAt(typed) {
  // npm runs a script in the root, and tells where the command was typed.
  const path = slashed(relative(root, resolve(process.env.INIT_CWD ?? '.', typed)))
  const isBelow = (file) => `${file}/`.startsWith(`${path}/`)
  const found = ALL.filter((file) => isBelow(file) || isBelow(built(file)))
  if (found.length > 0) return found.map(built)
  console.error(
    `expected a file that ends with .test.ts, or a folder with such files, found ${typed}`,
  )
  return process.exit(2)
}

/** Returns a file that imports these files of the area. */
function together(area, files) {
  const importOf = (file) => `import './${posix.relative(`dist/${area}`, built(file))}'\n`
  writeFileSync(`dist/${area}together.js`, [FIRST_IMPORT, ...files].map(importOf).join(''))
  return `dist/${area}together.js`
}

function isSelected(file) {
  return levels.length > 0 ? levels.includes(levelOf(file)) : hasMatch || levelOf(file) === 'short'
}

function testsOfLevels() {
  const areas = new Map()
  for (const file of ALL.filter(isSelected))
    areas.set(areaOf(file), [...(areas.get(areaOf(file)) ?? []), file])
  return [...areas].flatMap(([area, files]) =>
    area === undefined || files.length === 1 ? files.map(built) : together(area, files),
  )
}

updateModules()
const chosen = paths.length > 0 ? paths.flatMap(testsAt) : testsOfLevels()
updateBundles()
const args = [AVA, ...chosen, ...flags]
const env = { ...process.env, VIVARIUM_TEST_SOURCE_MAPS: paths.length > 0 ? '1' : '' }
process.exitCode = spawnSync(process.execPath, args, { env, stdio: 'inherit' }).status ?? 1
