/** Which version of better-sqlite3 each Node gets, and what it is told if there is none. */
import { readFileSync } from 'node:fs'
import test from 'ava'
import { rootPath } from '../../support.js'
import { chooseSqlite } from '../../../lib/shell/storage/sqlite.js'
import type { Packages, Versions } from '../../../lib/shell/storage/sqlite.js'

const MISSING = Object.assign(new Error("Cannot find module 'x'\nRequire stack"), {
  code: 'MODULE_NOT_FOUND',
})
const OLD_SYSTEM = Object.assign(new Error("version `GLIBC_2.34' not found"), {
  code: 'ERR_DLOPEN_FAILED',
})

interface Installed {
  readonly 12?: Error
  readonly 13?: Error
  readonly isCompiled?: boolean
}

/** The versions that were loaded, in order, and the message if none was usable. */
function attempt(versions: Versions, installed: Installed = {}): string {
  const loads: string[] = []
  const load = (major: 12 | 13) => (): never => {
    loads.push(String(major))
    if (installed[major] !== undefined) throw installed[major]
    return Object as never
  }
  const packages: Packages = {
    load12: load(12),
    load13: load(13),
    is12Compiled: () => installed.isCompiled === true,
  }
  try {
    chooseSqlite(versions, packages)
  } catch (error) {
    const { code, message } = error as { code: string; message: string }
    loads.push(code, message)
  }
  return loads.join(' ')
}

test('a Node that version 13 would crash never loads it', (t) => {
  t.is(attempt({ node: '20.20.2', napi: '9' }), '12')
  t.is(attempt({ node: '22.13.1', napi: '9' }), '12')
  t.regex(
    attempt({ node: '20.20.2', napi: '9' }, { 12: MISSING }),
    /^12 INSTALLATION Node 20.20.2 needs better-sqlite3 12.*python3, make and g\+\+/,
  )
})

test('a newer Node loads only version 13', (t) => {
  for (const node of ['22.14.0', '24.19.0', '26.1.0']) t.is(attempt({ node, napi: '10' }), '13')
})

test('a system for which version 13 has no binary keeps version 12', (t) => {
  t.is(attempt({ node: '24.18.0', napi: '10' }, { 13: OLD_SYSTEM, isCompiled: true }), '13 12')
  t.is(attempt({ node: '26.1.0', napi: '10' }, { 13: OLD_SYSTEM }), '13 12')
})

test('a version 12 that would abort the process is never loaded', (t) => {
  for (const node of ['24.19.0', '26.1.0']) {
    t.regex(
      attempt({ node, napi: '10' }, { 13: OLD_SYSTEM, isCompiled: true }),
      /^13 INSTALLATION .*GLIBC_2.34.*npm run build-release/,
    )
  }
})

test('without any version, the message names the one that this Node should have', (t) => {
  t.regex(
    attempt({ node: '24.1.0', napi: '10' }, { 12: MISSING, 13: MISSING }),
    /^13 12 INSTALLATION Node 24.1.0 needs better-sqlite3 13.*do not omit the optional/,
  )
})

test('the manual’s settings for npm and pnpm name no version, so they survive an upgrade', (t) => {
  const manual = readFileSync(rootPath('docs/reference/installing.md'), 'utf8')
  t.regex(manual, /"allowScripts": \{ "better-sqlite3"/)
  t.notRegex(manual, /better-sqlite3@/)
})

test('Bun and Deno never load version 12', (t) => {
  t.regex(
    attempt({ bun: '1.0.0', node: '20.8.0', napi: '8' }),
    /^INSTALLATION Bun 1.0.0 is not supported/,
  )
  t.regex(
    attempt({ deno: '2.9.0', node: '22.14.0', napi: '10' }, { 13: MISSING }),
    /^13 INSTALLATION Deno 2.9.0 needs/,
  )
})

test('each reason why SQLite cannot be loaded has its own advice', (t) => {
  const again =
    'Install the dependencies again with this version of Node, and do not omit the optional ones (--omit=optional). A bundler must leave vivarium out (mark it as external)'
  const newer = '. Node 22.14 and later need no install script'
  const binary = Object.assign(new Error("Cannot find module 'x.node'. Tried:\n a\n b"), {
    code: 'MODULE_NOT_FOUND',
  })
  for (const [major, error, reason, advice] of [
    [
      12,
      MISSING,
      "'x'",
      `A package manager drops it if its install script fails; that script needs GitHub, or python3, make and g++. ${again}${newer}`,
    ],
    [
      12,
      binary,
      "'x.node'",
      `Its install script did not run, or ran for another version of Node: allow it, and run npm rebuild better-sqlite3 (docs/reference/installing.md has the steps for pnpm and Yarn)${newer}`,
    ],
    [
      13,
      MISSING,
      "'x'",
      `${again}. Without python3 and make, npm ci drops the package: then add only what is missing with npm install --no-save --ignore-scripts, and --omit=dev if npm ci had it (docs/reference/installing.md has the steps for Yarn)`,
    ],
  ] as const)
    t.is(
      attempt({ node: '22.0.0', napi: `${major - 3}` }, { 12: error, 13: error }).replace(
        /^[\d ]+/,
        '',
      ),
      `INSTALLATION Node 22.0.0 needs better-sqlite3 ${major}, which cannot be loaded (Cannot find module ${reason}). ${advice}`,
    )
  t.is(attempt({ node: '22.19.0', napi: '10' }, { 13: OLD_SYSTEM, isCompiled: true }), '13 12')
})
