/**
 * The program of each worker: a web service as docs/guide/deploying.md describes it. It also
 * answers the primary's questions.
 */
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { createServer } from 'node:http'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'vivarium'
import { admin } from 'vivarium/admin'
import { ready } from 'vivarium/cluster'
import { Counter } from 'vivarium/recipes'
import { codeOf } from '../../../lib/core/base/kind.js'
import { Endless } from './endless.js'
import type { Sight } from './endless.js'
import { Journal } from './journal.js'
import { ROUTES } from './routes.js'

export interface Report extends Sight {
  readonly port: number
  readonly adminPort: number
  readonly total: number
}

export interface Usage {
  /** The heap of the application's thread after a garbage collection. */
  readonly heapBytes: number
  readonly rssBytes: number
  readonly znodes: number
  readonly watches: number
  readonly descriptors: number
}

export interface Answers {
  report: () => Report
  usage: () => Usage
  mark: (mark: number) => Promise<void>
  /** All paths of the tree. */
  paths: () => string[]
}

export interface Question {
  readonly question: number
  readonly name: keyof Answers
  readonly argument: number
}

const [, , file = '', sessionTimeoutMs] = process.argv
const journal = new Journal(file)
process.on('warning', ({ message }) => journal.note('warning', message))

const zk = await join({
  dir: process.env['VIVARIUM_DIR'] ?? '',
  sessionTimeout: Number(sessionTimeoutMs),
  resume: true,
})
zk.on('state', (state, error) => {
  if (state === 'failed') throw error
})
zk.on('resume', () => journal.note('resume', process.pid))
const endless = new Endless(zk, journal)

const health = createServer(admin(zk)).listen({ host: '127.0.0.1', port: 0, exclusive: true })
const web = createServer(({ url = '' }, response) => {
  const [, name = '', key = ''] = url.split('/')
  ROUTES[name]?.({ zk, journal, key, path: `/keys/${key}/${name}` }).then(
    () => response.end(),
    (error: unknown) => response.writeHead(500).end(`${codeOf(error)} ${String(error)}`),
  )
}).listen({ host: '127.0.0.1', port: 0 })

process.once('SIGTERM', () => {
  web.close(() => void zk.drain().then((isDrained) => process.exit(isDrained ? 0 : 1)))
})

const answers: Answers = {
  report: () => ({
    ...endless.sight,
    port: portOf(web),
    adminPort: portOf(health),
    total: new Counter(zk, '/total').value,
  }),
  usage: () => {
    globalThis.gc?.()
    const { heapUsed, rss } = process.memoryUsage()
    const { znodes, watches } = zk.replica.status()
    const descriptors = readdirSync('/dev/fd').length
    return { heapBytes: heapUsed, rssBytes: rss, znodes, watches, descriptors }
  },
  mark: (mark) => endless.mark(mark),
  paths: () => pathsBelow(''),
}

const listening = Promise.all([once(web, 'listening'), once(health, 'listening')])
process.on('message', ({ question, name, argument }: Question) => {
  listening
    .then((): unknown => answers[name](argument))
    .then(
      (answer) => process.send?.({ question, answer }),
      (error: unknown) => process.send?.({ question, error: String(error) }),
    )
})
ready()

function portOf(server: Server): number {
  return (server.address() as AddressInfo).port
}

function pathsBelow(parent: string): string[] {
  const { children } = zk.getChildrenSync(parent || '/')
  return children.flatMap((name) => [`${parent}/${name}`, ...pathsBelow(`${parent}/${name}`)])
}
