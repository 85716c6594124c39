/** The Markdown files of the repository, and their links. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { rootPath, slashed } from '../support.js'

export const root: string = rootPath()

const FOLDERS = ['docs', 'examples', 'benchmarks', 'lib', 'test']
const CODE_BLOCK = /^ *```[^]*?^ *```/gm
/** The target of an inline link, an image, a link definition or an HTML attribute. */
const TARGET = /\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)|\b(?:href|src)="([^"]+)"/gm

/** Their paths from the root. */
export function pages(): string[] {
  const below = FOLDERS.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((name) =>
      slashed(join(folder, name)),
    ),
  )
  return [...readdirSync(root), ...below].filter((name) => name.endsWith('.md'))
}

export function readPage(page: string, folder: string = root): string {
  return readFileSync(join(folder, page), 'utf8')
}

/** The anchors that GitHub gives to the headings of a text. */
export function anchorsOf(text: string): string[] {
  const seen = new Map<string, number>()
  return [...text.replace(CODE_BLOCK, '').matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) => {
    const words = heading.replace(/\]\([^)]*\)/g, '').trim()
    const anchor = words
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-')
    const count = seen.get(anchor) ?? 0
    seen.set(anchor, count + 1)
    return count === 0 ? anchor : `${anchor}-${count}`
  })
}

export interface Link {
  /** From the root. */
  readonly file: string
  readonly anchor: string | undefined
}

/** The links of a page into the repository. */
export function linksOf(page: string, text: string): Link[] {
  const prose = text.replace(CODE_BLOCK, '').replace(/`[^`\n]*`/g, '')
  return [...prose.matchAll(TARGET)]
    .map(([, inline, defined, attribute]) => inline ?? defined ?? attribute ?? '')
    .filter((target) => !/^[a-z]+:/.test(target))
    .map((target) => {
      const [path = '', anchor] = target.split('#')
      return { file: path === '' ? page : slashed(join(dirname(page), path)), anchor }
    })
}

export function isBroken(link: Link): boolean {
  return isBrokenIn(root, link)
}

/** @param folder  The repository, or an installed package. */
export function isBrokenIn(folder: string, { file, anchor }: Link): boolean {
  if (!existsSync(join(folder, file))) return true
  return anchor !== undefined && !anchorsOf(readPage(file, folder)).includes(anchor)
}
