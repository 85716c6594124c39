/**
 * The public declarations as a list, from which each table of this folder derives the rows that it
 * must have.
 */
import { readFileSync } from 'node:fs'
import { rootPath } from '../support.js'

export interface Declared {
  /** The class, interface or type alias. `undefined` for a function of a module. */
  readonly owner: string | undefined
  /** `Owner.member`, or the name of a function or of a type alias without members. */
  readonly name: string
  /** The whole declaration on one line. Overloads are joined. */
  readonly text: string
}

const START = /^(?:abstract )?(class|interface|type|function|const) (\w+)/
const MEMBER = /^ {4}(?:(?:readonly|static|abstract|protected|get|set) )*(\w+|\[Symbol\.\w+\])/

export function declarations(): Declared[] {
  const report = readFileSync(rootPath('test/repository/declarations/report.txt'), 'utf8')
  const found = new Map<string, Declared>()
  const add = (owner: string | undefined, name: string, line: string) => {
    const text = `${found.get(name)?.text ?? ''} ${line.trim()}`.trim()
    found.set(name, { owner, name, text })
  }
  for (const block of report.split(/\r?\n\r?\n/)) {
    const [head = '', ...lines] = block.trim().split(/\r?\n/)
    const [, kind, owner] = START.exec(head) ?? []
    if (owner === undefined) continue
    if (kind === 'function' || !head.endsWith('{')) {
      for (const line of [head, ...lines]) add(kind === 'function' ? undefined : owner, owner, line)
      continue
    }
    let name = owner
    for (const line of lines) {
      const member = MEMBER.exec(line)?.[1]
      if (member !== undefined) name = `${owner}.${member}`
      if (line.startsWith(' ')) add(owner, name, line)
    }
  }
  return [...found.values()]
}
