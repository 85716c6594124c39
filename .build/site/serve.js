/**
 * Serves the built site to this machine only. The server of `vitepress preview` would listen on all
 * interfaces.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { extname, join } from 'node:path'
import { filesIn } from './markdown.js'

const TYPES = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css',
  '.json': 'application/json',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.woff2': 'font/woff2',
}

/** Resolves to the address of the site. */
export async function serve(folder, port) {
  const files = new Map(
    filesIn(folder).map((file) => [`/${file}`, readFileSync(join(folder, file))]),
  )
  const server = createServer((request, response) => {
    const [path] = request.url.split('?')
    const found = [path, `${path}.html`, `${path}index.html`].find((each) => files.has(each))
    const file = found ?? '/404.html'
    response.writeHead(found === undefined ? 404 : 200, {
      'content-type': TYPES[extname(file)] ?? 'application/octet-stream',
    })
    response.end(files.get(file))
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${server.address().port}/`
}
