/**
 * Finds broken links and anchors in the built site, and anything that it would load from another
 * host.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { filesIn } from './markdown.js'

const ORIGIN = 'http://site.invalid'
const TAG = /<([a-z]+)\s[^>]*>/g
const ADDRESS = /\s(?:href|src|srcset|poster|data|xlink:href)="([^"]*)"/g
const STYLE_ADDRESS = /(?:url\(|@import)\s*["']?((?:https?:)?\/\/[^"')\s]+)/g

/** Returns one line for each problem. */
export function problemsOf(folder) {
  const files = new Set(filesIn(folder))
  const texts = new Map(
    [...files]
      .filter((file) => /\.(html|css|svg)$/.test(file))
      .map((file) => [file, readFileSync(join(folder, file), 'utf8')]),
  )
  const problems = new Set()
  for (const [file, text] of texts) {
    if (!file.endsWith('.html'))
      for (const [, address] of text.matchAll(STYLE_ADDRESS))
        problems.add(`${file} loads ${address} from another host`)
    for (const [tag, name] of text.matchAll(TAG)) {
      for (const [, address] of tag.matchAll(ADDRESS)) {
        const url = new URL(address, `${ORIGIN}/${file}`)
        if (url.protocol === 'data:') continue
        if (url.origin !== ORIGIN) {
          if (name !== 'a') problems.add(`${file} loads ${address} from another host`)
          else if (!/^(https?|mailto):$/.test(url.protocol))
            problems.add(`${file} links to ${address}, which is no address`)
          continue
        }
        const target = decodeURIComponent(url.pathname).replace(/\/$/, '/index.html').slice(1)
        const anchor = decodeURIComponent(url.hash.slice(1))
        if (!files.has(target)) problems.add(`${file} links to ${address}, which does not exist`)
        else if (anchor !== '' && !texts.get(target)?.includes(` id="${anchor}"`))
          problems.add(`${file} links to ${address}, but that page has no such heading`)
      }
    }
  }
  return [...problems]
}
