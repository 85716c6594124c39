/**
 * Today's build of the library, and that of the last release, which is made from the repository's
 * own history.
 */
import { execFile } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, rename, rm, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import { SQLITE_PACKAGE } from '../install/sqlite-package.js'
import { rootPath } from '../../support.js'
import { IS_WINDOWS } from '../../../lib/shell/platform/system.js'

/**
 * The commit of the last release.
 *
 * It uses the packages that are installed for today's code. If a release needs other versions, let
 * `compile` take its package-lock.json too and run `npm ci` in its folder: Node finds packages
 * there first.
 */
const RELEASED: Readonly<Record<string, string>> = {
  '0.9.0': '8ce688ecf45a85e447dc19c939b998039de081c2',
}

/** The bundles that the release starts as threads or processes. */
const PROGRAMS: readonly string[] = [
  'shell/thread/replica-thread',
  'app/archive/last-backup-thread',
  'cluster/worker',
  'cli/lock/lock-guard',
  'cli/workers/disk-cleanup-process',
]

const run = promisify(execFile)
/** Shared by all processes of this checkout, and ignored by git. esbuild needs its real path. */
const CACHE: string = join(realpathSync(rootPath('node_modules')), '.cache/vivarium-releases')

/** A compiled library that a process can load. */
export interface Build {
  /** The version, or `today`. */
  readonly name: string
  /** URL of the compiled `lib/`. */
  readonly library: string
}

export const TODAY: Build = { name: 'today', library: libraryIn(rootPath()) }

/** The build of the last release; `missing` says in one line why there is none. */
export async function releasedBuilds(): Promise<{
  readonly builds: readonly Build[]
  readonly missing?: string
}> {
  if (IS_WINDOWS) return { builds: [], missing: 'a release is not built on Windows' }
  try {
    return { builds: await Promise.all(Object.entries(RELEASED).map(releasedBuild)) }
  } catch (error) {
    if (!(error instanceof MissingCommit) || process.env.CI === 'true') throw error
    return { builds: [], missing: error.message }
  }
}

/** The history does not reach back to a release: a shallow clone, or files without a repository. */
class MissingCommit extends Error {}

async function releasedBuild([name, commit]: [string, string]): Promise<Build> {
  const folder = join(CACHE, `${commit}-${SQLITE_PACKAGE}`)
  if (!existsSync(folder)) {
    const git = ['-C', rootPath(), 'cat-file', '-e', `${commit}^{commit}`]
    await run('git', git).catch(() => {
      throw new MissingCommit(`release ${name} is not in this repository: fetch its whole history`)
    })
    await compile(commit, folder)
  }
  return { name, library: libraryIn(folder) }
}

/**
 * Compiles `lib/` of a commit without checking its types. The result gets its final name when it is
 * complete. If another process was faster, its result is as good.
 */
async function compile(commit: string, folder: string): Promise<void> {
  await mkdir(CACHE, { recursive: true })
  const output = await mkdtemp(`${folder}-`)
  const source = join(output, 'source')
  try {
    await mkdir(source)
    const archive = join(output, 'archive.tar')
    const files = ['lib', 'package.json', 'tsconfig.json']
    await run('git', ['-C', rootPath(), 'archive', '-o', archive, commit, ...files])
    await run('tar', ['-xf', archive, '-C', source])
    await build({
      entryPoints: [join(source, 'lib/**/*.ts')],
      outbase: source,
      outdir: join(output, 'dist'),
      tsconfig: join(source, 'tsconfig.json'),
      format: 'esm',
    })
    for (const program of PROGRAMS) await bundle(join(output, 'dist/lib', program))
    await copyFile(join(source, 'package.json'), join(output, 'package.json'))
    // Releases know only this name, and the package of that name has no binary on a newer Node.
    await mkdir(join(output, 'node_modules'))
    await symlink(`../../../../${SQLITE_PACKAGE}`, join(output, 'node_modules/better-sqlite3'))
    await Promise.all([source, archive].map((path) => rm(path, { recursive: true })))
    await rename(output, folder).catch((error: unknown) => {
      if (!existsSync(folder)) throw error
    })
  } finally {
    await rm(output, { recursive: true, force: true })
  }
}

/** Makes one CommonJS file of a program, as the release's `.build/bundle.js` does. */
async function bundle(program: string): Promise<void> {
  await build({
    entryPoints: [`${program}.js`],
    outfile: `${program}.bundle.cjs`,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'cjs',
    alias: { 'msgpackr/pack': 'msgpackr/index-no-eval' },
    define: { 'import.meta.url': 'ownUrl' },
    banner: { js: "const ownUrl = require('node:url').pathToFileURL(__filename).href" },
  })
}

function libraryIn(folder: string): string {
  return pathToFileURL(join(folder, 'dist/lib/')).href
}
