/**
 * The configuration of VitePress. It renders the Markdown as GitHub does, so that a page needs
 * nothing special for the site.
 */
import { slugify } from '../markdown.js'
import { miniSearch } from '../search.js'
import { sidebars } from '../sidebar.js'
import { HTML, SOURCES } from '../sources.js'

const ICON = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><path d="M2 2l6 12 6-12" fill="none" stroke="#2a8" stroke-width="3"/></svg>`

function configure(markdown) {
  const { rules } = markdown.renderer
  // Vue would evaluate `{{ … }}`.
  for (const name of ['text', 'code_inline']) {
    const render = rules[name]
    rules[name] = (...args) => render(...args).replaceAll('{{', '{<!---->{')
  }
  const { fence } = rules
  rules.fence = (tokens, index, ...rest) =>
    tokens[index].info.trim() === 'mermaid'
      ? `<MermaidDiagram source="${encodeURIComponent(tokens[index].content)}" />`
      : fence(tokens, index, ...rest)
  // The theme styles only fenced blocks, and the pages indent some shell commands instead.
  rules.code_block = fence
}

export default {
  title: 'Vivarium',
  description: "ZooKeeper's coordination service as an embeddable library for Node.js",
  srcDir: SOURCES,
  outDir: HTML,
  cacheDir: `${HTML}/../cache`,
  metaChunk: true,
  head: [['link', { rel: 'icon', href: `data:image/svg+xml,${encodeURIComponent(ICON)}` }]],
  markdown: {
    html: false,
    linkify: false,
    attrs: { disable: true },
    anchor: { slugify },
    // The highlighter has no grammar for PromQL. An empty one shows it as plain text.
    languages: [{ name: 'promql', scopeName: 'source.promql', patterns: [], repository: {} }],
    config: configure,
  },
  vite: { build: { chunkSizeWarningLimit: 5000, reportCompressedSize: false } },
  themeConfig: {
    nav: [
      { text: 'Manual', link: '/docs/', activeMatch: '^/docs/(?!api/|internals/)' },
      { text: 'API', link: '/docs/api/', activeMatch: '^/docs/api/' },
      { text: 'Examples', link: '/examples/' },
      { text: 'Changelog', link: '/CHANGELOG' },
      { text: 'Internals', link: '/docs/internals/architecture', activeMatch: '^/docs/internals/' },
    ],
    sidebar: sidebars(),
    outline: [2, 3],
    search: { provider: 'local', options: { detailedView: true, miniSearch } },
  },
}
