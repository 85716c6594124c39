/**
 * Copies the Markdown of the repository into the folder that VitePress reads. A README becomes the
 * index of its folder. A source file or a folder that a page links to gets a page of its own,
 * because the repository has no public address.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, extname, join } from 'node:path'
import { root } from '../shared.js'
import { filesIn, linkTo, replaceLinks } from './markdown.js'

export const SOURCES = join(root, '.build/site/dist/sources')
export const HTML = join(root, '.build/site/dist/html')

const OUTSIDE_DOCS = [
  'README.md',
  'CHANGELOG.md',
  'SECURITY.md',
  'CONTRIBUTING.md',
  'examples/README.md',
  'benchmarks/README.md',
]
const IMAGE = /\.(svg|png|jpe?g|gif|webp)$/
const LANGUAGES = { '.ts': 'ts', '.js': 'js', '.mjs': 'js', '.json': 'json', '.yml': 'yaml' }

export const read = (file) => readFileSync(join(root, file), 'utf8')
const isFolder = (file) => statSync(join(root, file)).isDirectory()

/** The Markdown files of the site, by their paths in the repository. */
export function pages() {
  const docs = filesIn(join(root, 'docs')).map((file) => `docs/${file}`)
  return [...OUTSIDE_DOCS, ...docs.filter((file) => file.endsWith('.md'))]
}

/** Returns the path on the site for a file or folder of the repository. */
export function placeOf(file) {
  if (IMAGE.test(file)) return file
  if (file.endsWith('.md')) return file.replace(/(^|\/)README\.md$/, '$1index.md')
  // The suffix keeps `service.ts` from looking like a download, and a hidden folder would be
  // skipped.
  return `source/${file.replaceAll('.', '_')}.md`
}

function sourcePage(file) {
  const listed = ({ name }) => `- [\`${name}\`](${name})`
  const body = isFolder(file)
    ? readdirSync(join(root, file), { withFileTypes: true }).map(listed).join('\n')
    : `\`\`\`\`\`${LANGUAGES[extname(file)] ?? 'text'}\n${read(file).trimEnd()}\n\`\`\`\`\``
  return `---\nsearch: false\n---\n\n# \`${file}\`\n\n${body}\n`
}

export function writeSources() {
  rmSync(SOURCES, { recursive: true, force: true })
  const files = new Set(pages())
  // The loop also visits the files that it adds.
  for (const file of files) {
    const copy = join(SOURCES, placeOf(file))
    mkdirSync(dirname(copy), { recursive: true })
    if (IMAGE.test(file)) {
      cpSync(join(root, file), copy)
      continue
    }
    const relink = (target, anchor) => {
      // A link to a missing file stays broken, and VitePress reports it.
      if (existsSync(join(root, target))) files.add(target)
      const link = linkTo(placeOf(file), placeOf(target), anchor)
      return /^[.#]/.test(link) ? link : `./${link}`
    }
    let text = file.endsWith('.md')
      ? read(file).replaceAll(/^<!--[^]*?-->\n/gm, '')
      : sourcePage(file)
    if (file.endsWith('.md')) text = replaceLinks(file, text, relink)
    else if (isFolder(file)) text = replaceLinks(`${file}/README.md`, text, relink)
    writeFileSync(copy, text)
  }
  // Mermaid's own bundle is copied as it is, because bundling it again would double the time of a
  // build.
  cpSync(
    join(root, '.build/site/node_modules/mermaid/dist/mermaid.min.js'),
    join(SOURCES, 'public/mermaid.min.js'),
  )
}
