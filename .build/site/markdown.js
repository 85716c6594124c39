/** Reads the headings and links of Markdown files as GitHub does. */
import { readdirSync } from 'node:fs'
import { join, relative } from 'node:path'
import { slashed } from '../shared.js'

const CODE_BLOCK = /^ *```[^]*?^ *```/gm
const CODE_OR_TARGET = /^ *```[^]*?^ *```|`[^`\n]*`|(\]\(|^\[[^\]\n]+\]: +)([^)\s]+)/gm

/** Returns the paths of all files below a folder, relative to it and sorted. */
export function filesIn(folder) {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => slashed(relative(folder, join(entry.parentPath, entry.name))))
    .toSorted((a, b) => (a < b ? -1 : 1))
}

/** Returns GitHub's anchor for the text of a heading. */
export function slugify(heading) {
  return heading
    .trim()
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')
}

export function headingsOf(text) {
  return Array.from(text.replaceAll(CODE_BLOCK, '').matchAll(/^#+ (.*)$/gm), ([, heading]) =>
    heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1').replaceAll(/[`\\]/g, ''),
  )
}

/**
 * Replaces the target of each link into the repository by `replace(file, anchor)`. `file` is
 * relative to the same folder as `page`.
 */
export function replaceLinks(page, text, replace) {
  return text.replaceAll(CODE_OR_TARGET, (match, opening, target) => {
    if (target === undefined || /^[a-z]+:/.test(target)) return match
    const [path, anchor] = target.split('#')
    const file = path === '' ? page : slashed(join(page, '..', path)).replace(/\/$/, '')
    return opening + replace(file, anchor)
  })
}

/** Returns the files of the repository that a page links to. */
export function linkedFiles(page, text) {
  const files = []
  replaceLinks(page, text, (file) => files.push(file))
  return files
}

/** Returns the target of a link from one page to another. */
export function linkTo(page, file, anchor) {
  const hash = anchor === undefined ? '' : `#${anchor}`
  return file === page && hash !== '' ? hash : slashed(relative(join(page, '..'), file)) + hash
}
