/**
 * HTTP services that follow one configuration without being restarted: node
 * dist/examples/recipes/live-config.js
 */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { join, ZooKeeperError } from 'vivarium'
import { Config } from 'vivarium/recipes'
import { Workers, dir, isWorker, say } from './workers.js'

interface Settings {
  readonly greeting: string
}

/** A schema of zod or a similar library also works. */
function isSettings(value: unknown): value is Settings {
  if (typeof (value as Partial<Settings> | null)?.greeting === 'string') return true
  throw new Error('settings are { greeting: string }')
}

if (isWorker) {
  const zk = await join({ dir, size: 3, resume: true })
  const options = { validate: isSettings, initial: { greeting: 'hello' } }
  const config = new Config(zk, '/service/settings', options)
  await config.ready()
  const server = createServer((request, response) => {
    // `value` is the newest valid object, and a request never waits for it.
    if (request.method === 'GET') {
      response.end(config.value.greeting)
      return
    }
    text(request)
      .then((body) => config.set(JSON.parse(body) as Settings))
      .then(() => response.end())
      .catch((error: unknown) => {
        const status = error instanceof ZooKeeperError ? 503 : 400
        response.writeHead(status).end(String(error))
      })
  })
  server.listen(0, '127.0.0.1', () => say({ port: (server.address() as AddressInfo).port }))
  // Code that must react to each change iterates over the configuration.
  for await (const { greeting } of config) say({ greeting })
} else {
  await Workers.run(import.meta.url, async (workers) => {
    const services = await workers.until(
      ({ port }) => port !== undefined,
      ({ length }) => length === 3,
    )
    const urls = services.map(({ port }) => `http://127.0.0.1:${String(port)}/`)
    const ask = async (): Promise<string[]> =>
      Promise.all(urls.map(async (url) => (await fetch(url)).text()))
    const put = async (url: string | undefined, body: string): Promise<number> =>
      (await fetch(url ?? '', { method: 'PUT', body })).status
    console.log(`at first they say ${(await ask()).join(', ')}`)
    const refused = await put(urls[0], '{"greeting":1}')
    const taken = await put(urls[1], '{"greeting":"good day"}')
    await workers.until(
      ({ greeting }) => greeting === 'good day',
      ({ length }) => length === 3,
    )
    const said = await ask()
    console.log(`a wrong setting is refused with ${refused}; then all say ${said.join(', ')}`)
    if (refused !== 400 || taken !== 200) throw new Error('not validated')
    if (said.some((word) => word !== 'good day')) throw new Error('not live')
  })
}
