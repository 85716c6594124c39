/**
 * Keeps `dist` up to date, without checking types. Only changed files are compiled, which is
 * possible because the output of a file depends on no other one (`verbatimModuleSyntax`).
 */
import { existsSync, mkdirSync, readFileSync, readdirSync } from 'node:fs'
import { rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SOURCES, SOURCE_STAMPS, TSC, from, root, runNode } from './shared.js'

/** Exists while the bundles and the published declarations match `lib`. */
const BUNDLED = join(root, 'dist/.bundled')
const THREAD = 'shell/thread/replica-thread'
const BUNDLED_SOURCE = /^(lib\/|examples\/s3-archive)/

/** Ends this process if a file has a syntax error. */
export function updateModules() {
  const before = existsSync(SOURCE_STAMPS) ? JSON.parse(readFileSync(SOURCE_STAMPS, 'utf8')) : {}
  const scripts = readdirSync(join(root, '.build')).filter((name) => /\.js(on)?$/.test(name))
  const settings = ['package.json', 'tsconfig.json', ...scripts.map((name) => `.build/${name}`)]
  const sources = SOURCES.flatMap(sourcesBelow)
  const stamps = Object.fromEntries([...settings, ...sources].map((file) => [file, stampOf(file)]))
  const isChanged = (file) => stamps[file] !== before[file]
  const isOutdated = (file) => isChanged(file) || !existsSync(outputOf(file))
  const changed = settings.some(isChanged) ? sources : sources.filter(isOutdated)
  const deleted = Object.keys(before).filter((file) => !(file in stamps))
  if (changed.length + deleted.length === 0) return

  for (const file of [...changed, ...deleted]) rmSync(outputOf(file), { force: true })
  if ([...changed, ...deleted].some((file) => BUNDLED_SOURCE.test(file))) {
    rmSync(BUNDLED, { force: true })
    rmSync(join(from, `${THREAD}.bundle.cjs`), { force: true })
  }
  if (changed.length > 0) compile(changed)
  writeFileSync(SOURCE_STAMPS, JSON.stringify(stamps))
}

/** Call it after `updateModules`. */
export function updateBundles() {
  if (existsSync(BUNDLED)) return
  runNode([join(root, '.build/bundle.js')])
  writeFileSync(BUNDLED, '')
}

function sourcesBelow(folder) {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    if (entry.name.startsWith('.') || entry.name === 'node_modules') return []
    const path = `${folder}/${entry.name}`
    if (entry.isDirectory()) return sourcesBelow(path)
    return /(?<!\.d)\.ts$/.test(path) ? path : []
  })
}

/** Unlike `mtime`, `ctime` also changes when an older copy replaces the file. */
function stampOf(file) {
  const { ctimeMs, size } = statSync(root + file)
  return `${ctimeMs} ${size}`
}

function outputOf(file) {
  return `${root}dist/${file.replace(/\.ts$/, '.js')}`
}

function compile(files) {
  const project = join(root, 'dist/tsconfig.changed.json')
  const compilerOptions = {
    noCheck: true,
    noResolve: true,
    lib: ['es5'],
    types: [],
    incremental: false,
    tsBuildInfoFile: null,
  }
  const inputs = { include: [], files: files.map((file) => `../${file}`) }
  mkdirSync(join(root, 'dist'), { recursive: true })
  writeFileSync(
    project,
    JSON.stringify({ extends: '../tsconfig.json', compilerOptions, ...inputs }),
  )
  runNode([TSC, '-p', project])
}
