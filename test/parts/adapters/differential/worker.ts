/**
 * Joins the given directory, prints a port, and performs the calls of scripts that it gets there.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { Foreign } from '../../../../lib/adapters/peer.js'
import { join } from '../../../../lib/index.js'
import { LIBRARIES } from './libraries.js'
import { textOf } from './script.js'
import type { Worker } from './script.js'

const zk = await join({ dir: process.argv[2] ?? '', resume: true, sessionTimeout: 60_000 })
const workers = new Map<string, Worker<unknown>>()

async function perform({ name, settings, unitMs, path, call }: Foreign): Promise<unknown> {
  if (!workers.has(path))
    workers.set(path, await LIBRARIES[name]!.open(settings, unitMs, { zk, path }))
  return workers.get(path)!(call)
}

const server = createServer((request, response) => {
  void json(request)
    .then(perform)
    .then(textOf, String)
    .then((text) => response.end(text))
})
await once(server.listen(0, '127.0.0.1'), 'listening')
console.log((server.address() as AddressInfo).port)
console.log('ready')
