// The program of docs/running/console.md serves the console in a Fastify with default options.
import test from 'ava'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readPage } from '../../repository/pages.js'
import { Child, freePorts, rootPath } from '../../support.js'
import { project } from './manual.js'

const PAGE = readPage('docs/running/console.md')

/** A queue for the console, and a route of the application that needs Fastify's JSON parser. */
const APPLICATION = `
await shared.queue('mails').put('a receipt')
app.post('/recipient', async (request) => request.body.to)
`

test('the console reads and writes in Fastify, whose other routes keep their parsers', async (t) => {
  t.timeout(120_000)
  const [cwd, port] = [project(t), await freePorts(1)]
  symlinkSync(rootPath('node_modules/fastify'), join(cwd, 'node_modules/fastify'), 'junction')
  const block = PAGE.split('\n// console-fastify.js\n')[1]!.split('```')[0]!
  const code = block.replace('3000', String(port)).replace('await app.listen', `${APPLICATION}$&`)
  writeFileSync(join(cwd, 'service.mjs'), `${code}console.log('ready')`)
  await Child.start(t, 'service.mjs', [], { cwd }).said('ready')

  const token = { 'x-vivarium-token': readFileSync(join(cwd, 'data/console.token'), 'utf8').trim() }

  async function request(path: string, init?: RequestInit): Promise<string> {
    const response = await fetch(`http://localhost:${port}${path}`, { headers: token, ...init })
    const text = await response.text()
    t.true(response.ok, `${path}: ${text}`)
    return text
  }
  function post(path: string, type: string, body = ''): Promise<string> {
    const headers = { ...token, 'x-vivarium-write': '1', 'content-type': type }
    return request(path, { method: 'POST', headers, body })
  }

  t.regex(await request('/vivarium'), /^<!doctype html>/)
  const queue = '/vivarium/api/queue?path=/queues/mails'
  await post(`${queue}&action=pause`, 'application/octet-stream')
  t.like(JSON.parse(await request(queue)), { isPaused: true })

  const body = '{ "to": "ann" }'
  const types = ['application/octet-stream', 'application/json', 'text/plain']
  for (const [index, type] of types.entries()) {
    await post(`/vivarium/api/znode?path=/${index}`, type, body)
    t.is(await request(`/vivarium/api/data?path=/${index}`), body)
  }
  t.is(await post('/recipient', 'application/json', body), 'ann')
})
