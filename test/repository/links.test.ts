// Links in the documentation, and the pages that code names, lead to a file and a heading that
// exist.
import test from 'ava'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { anchorsOf, isBroken, linksOf, pages, readPage, root } from './pages.js'

const NAMED_PAGE = /\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g

test('every link of every page leads to a file and a heading that exist', (t) => {
  const links = pages().flatMap((page) =>
    linksOf(page, readPage(page)).map((link) => ({ page, ...link })),
  )
  t.true(links.length > 100)
  t.deepEqual(links.filter(isBroken), [])
})

test('every page that a message or a comment names exists', (t) => {
  const sources = ['lib', 'examples', 'benchmarks'].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.(ts|js|html)$/.test(name))
      .map((name) => join(folder, name)),
  )
  const links = sources.flatMap((source) =>
    Array.from(readPage(source).matchAll(NAMED_PAGE), ([, file = '', anchor]) => ({
      source,
      file,
      anchor,
    })),
  )
  t.deepEqual(links.filter(isBroken), [])
})

test('a missing file and a missing heading are found, but code and other sites are left alone', (t) => {
  const text = [
    '[good](api.md#errors) [gone](gone.md) [`wrong`](api.md#no-such-heading) ![picture](gone.png)',
    '[far](https://127.0.0.1/a#b) `list[0](gone)` [own](#gone) [up](../README.md)',
    '```\nlist[0](gone)\n```',
  ].join('\n')
  t.deepEqual(linksOf('docs/reference/open.md', text).filter(isBroken), [
    { file: 'docs/reference/gone.md', anchor: undefined },
    { file: 'docs/reference/api.md', anchor: 'no-such-heading' },
    { file: 'docs/reference/gone.png', anchor: undefined },
    { file: 'docs/reference/open.md', anchor: 'gone' },
  ])
})

test('headings get the anchors that GitHub gives them', (t) => {
  const text = '# `Config` and `ConfigSet`\n```sh\n# comment\n```\n## A, b: c-d?\n## Use\n### Use'
  t.deepEqual(anchorsOf(text), ['config-and-configset', 'a-b-c-d', 'use', 'use-1'])
})
