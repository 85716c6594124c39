/**
 * Builds and runs tests: `node .build/test.js [--pure | --rest | --samples] [PATH …] [flags of
 * AVA]`. A path is a source file or a folder.
 *
 * The short set leaves out the files `*.slow.test.ts`, and those with samples. Paths, `--match` and
 * VIVARIUM_THOROUGH=1 include them, and `--rest` runs only them. `--samples` adds the samples.
 */
import { spawnSync } from 'node:child_process'
import { readFileSync, readdirSync, writeFileSync } from 'node:fs'
import { posix, relative, resolve } from 'node:path'
import { updateBundles, updateModules, updateThreadBundle } from './output.js'
import { AVA, PURE, root, slashed } from './shared.js'

const FLAG_WITH_VALUE = /^(--(match|timeout|concurrency|config)|-[mTc])$/
/** Hooks, samples, fake timers and changes of the process would affect the tests of other files. */
const NEEDS_PROCESS =
  /\.(before|after)(Each)?[(.]|\bsample\b|fake-process|defineProperty\(process|\bmock\.|\bprocess\.(env|on|remove|chdir)|cluster\.fork/
const SAMPLE = /\/sample\.js'|\.sample\(/

const isRest = process.argv.includes('--rest')
const given = process.argv.slice(2).filter((word) => !/^--(pure|rest|samples)$/.test(word))
const isFlag = (word, at) => word.startsWith('-') || FLAG_WITH_VALUE.test(given[at - 1])
const flags = given.filter(isFlag)
const paths = given.filter((word, at) => !isFlag(word, at))
const isWhole =
  process.env.VIVARIUM_THOROUGH === '1' ||
  isRest ||
  paths.length > 0 ||
  flags.some((flag) => /^(-m$|--match)/.test(flag))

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

/** Returns the folder whose process the file shares, or `undefined` if it needs its own. */
function folderOf(file) {
  if (PURE.test(file)) return PURE.exec(file)[0]
  if (file.endsWith('.slow.test.ts') || NEEDS_PROCESS.test(readFileSync(file, 'utf8'))) return
  return `${posix.dirname(file)}/`
}

/** Returns a file that imports these files of the folder. */
function together(folder, files) {
  const imports = files.map((file) => `import './${built(file).slice(`dist/${folder}`.length)}'\n`)
  writeFileSync(`dist/${folder}together.js`, imports.join(''))
  return `dist/${folder}together.js`
}

function isSelected(file) {
  if (file.endsWith('.slow.test.ts')) return isWhole
  const text = readFileSync(file, 'utf8')
  if (SAMPLE.test(text)) return isWhole || process.argv.includes('--samples')
  return !isRest || text.includes('IS_SHORT')
}

function defaultTests() {
  const isPureRun = process.argv.includes('--pure')
  const folders = new Map()
  for (const file of ALL.filter((each) => isSelected(each) && (!isPureRun || PURE.test(each)))) {
    const folder = folderOf(file)
    folders.set(folder, [...(folders.get(folder) ?? []), file])
  }
  return [...folders].flatMap(([folder, files]) =>
    folder === undefined || files.length === 1 ? files.map(built) : together(folder, files),
  )
}

function needsBundles(file) {
  const isPure = PURE.test(file.slice('dist/'.length)) && !file.endsWith('.slow.test.js')
  return !isPure || readFileSync(file, 'utf8').includes('dist/module')
}

updateModules()
const chosen = paths.length > 0 ? paths.flatMap(testsAt) : defaultTests()
if (paths.length === 0 || chosen.some(needsBundles)) updateBundles()
else await updateThreadBundle()
const args = [AVA, ...chosen, ...flags]
const env = {
  ...process.env,
  VIVARIUM_SHORT: isWhole ? '' : '1',
  VIVARIUM_TEST_SOURCE_MAPS: paths.length > 0 ? '1' : '',
}
process.exitCode = spawnSync(process.execPath, args, { env, stdio: 'inherit' }).status ?? 1
