/**
 * Derives the sidebars from the headings and links of the manual's index pages, and from the
 * folders.
 */
import { dirname } from 'node:path/posix'
import { headingsOf, linkedFiles } from './markdown.js'
import { pages, placeOf, read } from './sources.js'

const INDEX = 'docs/README.md'
const API = 'docs/api/README.md'
const ARCHITECTURE = 'docs/internals/architecture.md'

const isApi = (page) => page.startsWith('docs/api/')
const isInternal = (page) => page.startsWith('docs/internals/')

function itemOf(page) {
  const title = headingsOf(read(page))[0] ?? page
  // The theme shows the text as HTML.
  return {
    text: title.replaceAll('<', '&lt;'),
    link: `/${placeOf(page).replace(/(index)?\.md$/, '')}`,
  }
}

/**
 * Each page stands in the first section of the index that links to it. Any other page follows the
 * pages of its folder.
 */
function manual() {
  const left = new Set(pages().filter((page) => page === API || !(isApi(page) || isInternal(page))))
  const take = (files) => files.filter((file) => left.delete(file))
  const start = take(['README.md', INDEX])
  const sections = read(INDEX)
    .split(/^(?=## )/m)
    .slice(1)
    .map((text) => ({ text: headingsOf(text)[0], files: take(linkedFiles(INDEX, text)) }))
  const more = { text: 'More', files: [] }
  for (const page of left) {
    const folder = dirname(page)
    const isNear = (file) => folder !== '.' && (file === `${folder}.md` || dirname(file) === folder)
    const { files } = sections.findLast((section) => section.files.some(isNear)) ?? more
    files.splice(files.findLastIndex(isNear) + 1 || files.length, 0, page)
  }
  const groups = [...sections, more]
    .filter(({ files }) => files.length > 0)
    .map(({ text, files }) => ({ text, collapsed: false, items: files.map(itemOf) }))
  return [{ items: start.map(itemOf) }, ...groups]
}

/** Lists the functions and classes of each entry point. Its page lists the types too. */
function api() {
  const entries = linkedFiles(API, read(API)).filter(
    (file) => isApi(file) && file.endsWith('/README.md'),
  )
  const groups = [...new Set(entries)].map((entry) => ({
    ...itemOf(entry),
    collapsed: true,
    items: [...new Set(linkedFiles(entry, read(entry)))]
      .filter(
        (file) =>
          /\/(functions|classes|variables)\//.test(file) &&
          dirname(dirname(file)) === dirname(entry),
      )
      .map(itemOf),
  }))
  return [
    { items: [itemOf(API), itemOf('docs/api/cli.md')] },
    { text: 'Entry points', items: groups },
  ]
}

function internals() {
  const files = new Set(['CONTRIBUTING.md', ARCHITECTURE, ...pages().filter(isInternal)])
  return [{ text: 'Internals', items: Array.from(files, itemOf) }]
}

export function sidebars() {
  return { '/docs/api/': api(), '/docs/internals/': internals(), '/': manual() }
}
