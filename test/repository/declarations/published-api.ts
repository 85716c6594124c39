/**
 * Finds the public declarations: what each entry point exports, and every declaration that these
 * exports refer to. It reads the published `.d.ts` files as text, because the compiler writes them
 * in one fixed layout.
 */
import { readFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'

const COMMENT = /^( *)(?:(\/\*[^]*?\*\/)|\/\/.*)\n/gm
/** The patterns below expect that each doc comment is in one line. */
const HIDDEN = /^(?: +\/\*.*\n)*( +)(?:#private|private |protected ).*\n(?:\1[ }\])].*\n)*/gm
/** Users cannot reach these members of a class that is exported only as a type. */
const OF_CLASS_VALUE = /^(?: +\/\*.*\n)*( {4})(?:constructor\(|static ).*\n(?:\1[ }\])].*\n)*/gm
/** The compiler does not indent the comment of a union's member. */
const STATEMENT = /^(\/\*.*\n)?(\w.*\n(?:(?:\/\*.*\n)?[ }\])].*\n)*)/gm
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

export interface Declaration {
  readonly name: string
  readonly file: DeclarationFile
  /** Has all overloads of a function. Each doc comment is in one line. */
  text: string
}

export interface PublishedApi {
  /** The exports of each entry point, such as `vivarium/recipes`, by their names. */
  readonly entries: ReadonlyMap<string, ReadonlyMap<string, Export>>
  /**
   * The exported declarations and all that they refer to, each with the part of its text that users
   * can reach.
   */
  readonly reachable: ReadonlyMap<Declaration, string>
}

export interface Export {
  readonly declaration: Declaration
  readonly isType: boolean
}

class DeclarationFile {
  readonly path: string
  readonly exports: Map<string, Link> = new Map()
  readonly #imports = new Map<string, Link>()
  readonly #declarations = new Map<string, Declaration>()
  readonly #files: Map<string, DeclarationFile>

  constructor(path: string, files: Map<string, DeclarationFile>) {
    this.#files = files.set(path, this)
    this.path = path
    const text = readFileSync(path, 'utf8').replace(COMMENT, (_, indent, comment) =>
      comment?.startsWith('/**') ? `${indent}${comment.replaceAll(/\n *(\*(?!\/))?/g, '')}\n` : '',
    )
    for (const [, comment = '', statement = ''] of text.replace(HIDDEN, '').matchAll(STATEMENT)) {
      const link = LINK.exec(statement)
      if (link === null) this.#declare(comment, statement, path)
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

  #declare(comment: string, statement: string, path: string): void {
    if (/^import .* from '[^.]/.test(statement)) return
    const text = statement.replace(/^(export )?(declare )?/, '')
    const [, name] = DECLARATION.exec(text) ?? []
    if (name === undefined || /\bimport\(['"]\./.test(withoutComments(text)))
      throw new Error(`the report does not understand this statement of ${path}: ${statement}`)
    const declaration = this.#declarations.get(name) ?? { name, file: this, text: '' }
    declaration.text += comment + text
    this.#declarations.set(name, declaration)
    if (statement.startsWith('export '))
      this.exports.set(name, { from: path, name, isType: /^(interface|type) /.test(text) })
  }
}

/** @param root The folder of a package that has been built. */
export function publishedApi(root: string): PublishedApi {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const files = new Map<string, DeclarationFile>()
  const entries = new Map<string, Map<string, Export>>()
  const found = new Set<Declaration>()
  const values = new Set<Declaration>()
  for (const [entry, target] of Object.entries<{ require?: string }>(manifest.exports)) {
    if (target.require === undefined) continue
    const path = join(root, target.require.replace(/js$/, 'd.ts'))
    const file = files.get(path) ?? new DeclarationFile(path, files)
    const exports = new Map<string, Export>()
    for (const [name, link] of file.exports) {
      const declaration = file.follow(link)
      if (declaration === undefined)
        throw new Error(`${path} exports ${name} without a declaration`)
      found.add(declaration)
      if (!link.isType) values.add(declaration)
      exports.set(name, { declaration, isType: link.isType })
    }
    entries.set(posix.join('vivarium', entry), exports)
  }
  const reachable = new Map<Declaration, string>()
  // The loop also visits the declarations that it adds.
  for (const declaration of found) {
    const { file, text } = declaration
    const part = values.has(declaration) ? text : text.replace(OF_CLASS_VALUE, '')
    for (const [word] of withoutComments(part).matchAll(REFERENCE))
      found.add(file.find(word) ?? declaration)
    reachable.set(declaration, part)
  }
  return { entries, reachable }
}

export function withoutComments(text: string): string {
  return text.replace(COMMENT, '')
}
