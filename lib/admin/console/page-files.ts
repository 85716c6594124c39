/**
 * Serves the files of the console's page. They are in `lib/admin/page`, which is published
 * unchanged as a part of the package. Their content security policy allows requests only to this
 * server.
 */
import { readFileSync } from 'node:fs'
import { ownFile } from '../../shell/thread/own-file.js'
import type { Answer } from '../answer.js'

const SCRIPTS = [
  'actions',
  'api',
  'dialogs',
  'elements',
  'json-text',
  'keys',
  'main',
  'members',
  'overview',
  'plot',
  'pointer',
  'queue',
  'queue-items',
  'queue-parts',
  'queue-schedules',
  'recipe-cards',
  'recipes',
  'result',
  'search',
  'sessions',
  'words',
  'znode',
  'znode-data',
  'znode-dialogs',
]

/** The files by the path that a browser requests. */
const FILES: ReadonlyMap<string, readonly [file: string, type: string]> = new Map<
  string,
  readonly [string, string]
>([
  ['/', ['index.html', 'text/html; charset=utf-8']],
  ['/page/style.css', ['style.css', 'text/css; charset=utf-8']],
  ...SCRIPTS.map((name): [string, [string, string]] => [
    `/page/${name}.js`,
    [`${name}.js`, 'text/javascript; charset=utf-8'],
  ]),
])

const POLICY = [
  `default-src 'none'`,
  `script-src 'self'`,
  `style-src 'self'`,
  `connect-src 'self'`,
  `img-src data:`,
  `base-uri 'none'`,
  `form-action 'none'`,
  `frame-ancestors 'none'`,
  `require-trusted-types-for 'script'`,
  `trusted-types 'none'`,
].join('; ')

const HEADERS = {
  'content-security-policy': POLICY,
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
}

/** @returns `undefined` for a path that is not a file of the page. */
export function pageFile(path: string): Answer | undefined {
  const [file, type] = FILES.get(path) ?? []
  if (file === undefined || type === undefined) return undefined
  // The path is relative to `dist/lib/admin/console`, where this code runs.
  const location = ownFile(`../../../../lib/admin/page/${file}`, import.meta.url)
  return { status: 200, type, body: readFileSync(location), headers: HEADERS }
}
