/**
 * Writes the published declaration files: only the declarations that an entry point reaches, and
 * without the members that have the tag `@internal`.
 *
 * The files are read as text, because the compiler writes them in one fixed layout.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { TSC, publicEntries, root } from './shared.js'

/**
 * TypeScript does not accept the declarations of an ES module for a CommonJS file, so each format
 * has a copy.
 */
const PUBLISHED = ['dist/module', 'dist/commonjs']
const COMMENT = /\/\*[^]*?\*\/|^\/\/.*/gm
/** Comments, a first line, and indented lines. The comment of a union's member is not indented. */
const STATEMENT =
  /(?:^(?:\/\*(?:(?!\*\/)[^])*\*\/|\/\/.*)\n)*^\w.*\n(?:(?:\/\*(?:(?!\*\/)[^])*\*\/\n)?[ }\])].*\n)*/gm
const LIST = /^((?:import|export) (?:type )?)\{(.*)\}(?: from '(.*)')?;$/m
const DECLARED =
  /^(?:export )?(?:declare )?(?:abstract )?(?:class|interface|type|function|const) (\w+)/m
/** A name that is not that of a member or a parameter, and is not in a string. */
const REFERENCE = /(?<![\w'"]|\w\.)[A-Za-z_]\w*(?![\w'"]|\??:)/g

/** The statements of each file that was reached, and its reached names. */
const files = new Map()

function read(file) {
  if (files.has(file)) return files.get(file)
  const text = readFileSync(join(root, 'dist/types/lib', file), 'utf8')
  const [directives] = /^(\/\/\/.*\n)*/.exec(text)
  const matches = text.slice(directives.length).matchAll(STATEMENT)
  const statements = Array.from(matches, ([whole]) => parse(whole, file))
  return files.set(file, { directives, statements, reached: new Set() }).get(file)
}

/** A statement declares one name, or lists the names that it imports or exports. */
function parse(text, file) {
  const code = text.replace(COMMENT, '')
  const [line, start, list, source] = LIST.exec(code) ?? []
  if (list === undefined) {
    const [, name] = DECLARED.exec(code) ?? /^import .*?(\w+) from '[^.]/m.exec(code) ?? []
    if (name === undefined || /\bimport\(['"]\./.test(code))
      throw new Error(`${file} has a statement that cannot be published: ${code}`)
    return { text, code, name }
  }
  const items = list.split(',').flatMap((item) => {
    const [whole, original, alias] = /(?:type )?(\w+)(?: as (\w+))?/.exec(item) ?? []
    return whole === undefined ? [] : { whole, original, name: alias ?? original }
  })
  const isOwn = source?.startsWith('.') ?? false
  const from = isOwn
    ? join(dirname(file), source.replace(/js$/, 'd.ts'))
    : source
      ? undefined
      : file
  return { text, line, start, items, source, from }
}

function reach(file, name) {
  const { statements, reached } = read(file)
  if (reached.has(name)) return
  reached.add(name)
  for (const { name: declared, code, items = [], from } of statements) {
    if (declared === name) for (const [word] of code.matchAll(REFERENCE)) reach(file, word)
    for (const item of items) if (item.name === name && from) reach(from, item.original)
  }
}

function reachedText({ directives, statements, reached }) {
  const parts = statements.map(({ text, name, line, start, items, source }) => {
    if (items === undefined) return reached.has(name) ? text : ''
    const kept = items.filter((item) => reached.has(item.name)).map(({ whole }) => whole)
    // Without `export {}`, a declaration file exports all of its names.
    if (kept.length === items.length) return text
    if (kept.length === 0) return start.startsWith('export') ? 'export {};\n' : ''
    return text.replace(line, `${start}{ ${kept.join(', ')} }${source ? ` from '${source}'` : ''};`)
  })
  return directives + parts.join('')
}

const project = join(root, '.build/tsconfig.types.json')
execFileSync(process.execPath, [TSC, '-p', project], { stdio: 'inherit' })

for (const entry of publicEntries) {
  const file = join(entry.replace(/\.js$/, '.d.ts'))
  for (const statement of read(file).statements)
    for (const { name } of statement.items ?? [statement]) reach(file, name)
}
for (const [file, content] of files) {
  for (const folder of PUBLISHED) {
    const copy = join(root, folder, file)
    mkdirSync(dirname(copy), { recursive: true })
    writeFileSync(copy, reachedText(content))
  }
}
