/**
 * Makes the report of the public declarations: what each entry point exports, and every declaration that these exports
 * refer to. It reads the `.d.ts` files of the build as text, because the compiler writes them in one fixed layout.
 */
import { readFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { rootPath } from '../../support.js'

export const REPORT: string = rootPath('test/repository/declarations/report.txt')

/**
 * A member or a declaration whose comment says "Internal.", "Used only by" or "Called only by". Its further lines are
 * indented more, or close it.
 */
const INTERNAL =
  /^( *)\/\*\*(?:(?!\*\/)[^])*?(?:Internal[.:]|(?:Used|Called) only by)[^]*?\*\/\n.*\n(?:\1[ }\])].*\n)*/gm
const HIDDEN = /^( +)(?:#private|private |protected ).*\n(?:\1[ }\])].*\n)*/gm
/** Users cannot reach these members of a class that is exported only as a type. */
const OF_CLASS_VALUE = /^( {4})(?:constructor\(|static ).*\n(?:\1[ }\])].*\n)*/gm
const COMMENT = /^ *(?:\/\*[^]*?\*\/|\/\/.*)\n/gm
const STATEMENT = /^\w.*\n(?:[ }\])].*\n)*/gm
const LINK = /^(import|export) (type )?\{(.*)\}(?: from '(.*)')?;/
const DECLARATION = /^(?:abstract )?(?:class|interface|type|function|const) (\w+)/
/** A name that is not that of a member or a parameter, and is not in a string. */
const REFERENCE = /(?<![\w.'"])[A-Za-z_]\w*(?![\w'"(]|\??:)/g

/** A name that a file imports, or exports from another place. */
interface Link {
  readonly from: string
  readonly name: string
  readonly isType: boolean
}

interface Declaration {
  readonly name: string
  readonly file: DeclarationFile
  /** Has all overloads of a function. */
  text: string
}

class DeclarationFile {
  readonly exports: Map<string, Link> = new Map()
  readonly #imports = new Map<string, Link>()
  readonly #declarations = new Map<string, Declaration>()
  readonly #files: Map<string, DeclarationFile>

  constructor(path: string, files: Map<string, DeclarationFile>) {
    this.#files = files.set(path, this)
    const text = readFileSync(path, 'utf8').replace(INTERNAL, '').replace(COMMENT, '')
    for (const [statement] of text.replace(HIDDEN, '').matchAll(STATEMENT)) {
      const link = LINK.exec(statement)
      if (link === null) this.#declare(statement, path)
      else this.#link(link, path)
    }
  }

  /** Returns `undefined` for a name of the language, of Node or of another package. */
  find(name: string): Declaration | undefined {
    const link = this.#imports.get(name)
    return link === undefined ? this.#declarations.get(name) : this.follow(link)
  }

  follow({ from, name }: Link): Declaration | undefined {
    if (!from.endsWith('.d.ts')) return undefined
    const file = this.#files.get(from) ?? new DeclarationFile(from, this.#files)
    const next = file === this ? undefined : file.exports.get(name)
    return next === undefined ? file.find(name) : file.follow(next)
  }

  #link([, verb, type, list = '', source]: RegExpExecArray, path: string): void {
    const isOwn = source?.startsWith('.') === true
    const from = isOwn ? join(dirname(path), source.replace(/js$/, 'd.ts')) : (source ?? path)
    for (const [, own, name = '', alias] of list.matchAll(/(type )?(\w+)(?: as (\w+))?/g)) {
      const links = verb === 'import' ? this.#imports : this.exports
      links.set(alias ?? name, { from, name, isType: (type ?? own) !== undefined })
    }
  }

  #declare(statement: string, path: string): void {
    if (/^import .* from '[^.]/.test(statement)) return
    const text = statement.replace(/^(export )?(declare )?/, '')
    const [, name] = DECLARATION.exec(text) ?? []
    if (name === undefined || /\bimport\(['"]\./.test(text))
      throw new Error(`the report does not understand this statement of ${path}: ${statement}`)
    const declaration = this.#declarations.get(name) ?? { name, file: this, text: '' }
    declaration.text += text
    this.#declarations.set(name, declaration)
    if (statement.startsWith('export '))
      this.exports.set(name, { from: path, name, isType: /^(interface|type) /.test(text) })
  }
}

/** @param root The folder of a package that has been built. */
export function reportOf(root: string): string {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const files = new Map<string, DeclarationFile>()
  const found = new Set<Declaration>()
  const values = new Set<Declaration>()
  const parts = [
    '// The public declarations of the package. `npm run declarations` writes this file.\n',
  ]
  for (const [entry, target] of Object.entries<{ require?: string }>(manifest.exports)) {
    if (target.require === undefined) continue
    const path = join(root, target.require.replace(/js$/, 'd.ts'))
    const file = files.get(path) ?? new DeclarationFile(path, files)
    const lines = [...file.exports]
      .sort(([a], [b]) => compare(a, b))
      .map(([name, link]) => {
        const declaration = file.follow(link)
        if (declaration === undefined)
          throw new Error(`${path} exports ${name} without a declaration`)
        found.add(declaration)
        if (!link.isType) values.add(declaration)
        const origin = name === declaration.name ? '' : `${declaration.name} as `
        return `    ${link.isType ? 'type ' : ''}${origin}${name}\n`
      })
    parts.push(`module '${posix.join('vivarium', entry)}' {\n${lines.join('')}}\n`)
  }
  const texts: (readonly [name: string, text: string])[] = []
  // The loop also visits the declarations that it adds.
  for (const declaration of found) {
    const { name, file, text } = declaration
    const reachable = values.has(declaration) ? text : text.replace(OF_CLASS_VALUE, '')
    for (const [word] of reachable.matchAll(REFERENCE)) found.add(file.find(word) ?? declaration)
    texts.push([name, reachable])
  }
  texts.sort(([a, aText], [b, bText]) => compare(a, b) || compare(aText, bText))
  return [...parts, ...texts.map(([, text]) => text)].join('\n')
}

/** The order does not depend on the locale. */
function compare(a: string, b: string): number {
  return Number(a > b) - Number(a < b)
}
