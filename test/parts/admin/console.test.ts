// The paths of the console: their content, who may read them, and the writes that they refuse.
import { AsyncLocalStorage } from 'node:async_hooks'
import { readdirSync, mkdtempSync, rmSync } from 'node:fs'
import type { RequestListener } from 'node:http'
import { tmpdir } from 'node:os'
import { join as path } from 'node:path'
import { pathToFileURL } from 'node:url'
import ava from 'ava'
import type { AdminOptions } from '../../../lib/admin/index.js'
import type { SessionsReport } from '../../../lib/admin/console/session-report.js'
import type { ZnodeReport } from '../../../lib/admin/console/znode-report.js'
import { join } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { ensemble } from '../../virtual-time.js'
import { rootPath, warningsLike } from '../../support.js'
import { ask, askForAll, unlocked } from './support.js'
import type { Answer, Asked } from './support.js'

/** Serial, because these tests need real time, and those of other files simulate it. */
const test = ava.serial

const WRITE = { 'x-vivarium-write': '1' }
const dir = mkdtempSync(path(tmpdir(), 'vivarium-console-'))
let zk: Session

ava.before(async () => {
  zk = await join({ dir })
})

ava.after.always(async () => {
  await zk?.close()
  rmSync(dir, { recursive: true, force: true })
})

async function answerTo(url: string, options: AdminOptions = {}, how: Asked = {}): Promise<Answer> {
  const handler = unlocked(zk, options)
  try {
    return await ask(handler, url, how)
  } finally {
    handler.close()
  }
}

async function read<T>(url: string): Promise<T> {
  const { status, body } = await answerTo(url)
  if (status !== 200) throw new Error(`${url}: ${status} ${body}`)
  return JSON.parse(body)
}

async function znode(of: string, query = ''): Promise<ZnodeReport & { canWrite: boolean }> {
  return read(at(of) + query)
}

function at(of: string): string {
  return `/api/znode?path=${encodeURIComponent(of)}`
}

test('every file that the page loads is served, and the page may load nothing from other servers', async (t) => {
  const handler = unlocked(zk)
  const { status, body, headers } = await askForAll(handler, '/')
  t.is(status, 200)
  const policy = String(headers['content-security-policy'])
  t.regex(policy, /^default-src 'none'; script-src 'self'; style-src 'self';/)
  t.notRegex(policy, /unsafe|https?:|\*/)
  t.notRegex(body, /<script(?![^>]* src=)|<style| style=| on\w+=/)
  const files = readdirSync(rootPath('lib/admin/page')).filter((name) => name !== 'index.html')
  for (const file of files) {
    const answer = await askForAll(handler, `/page/${file}`)
    t.is(answer.status, 200, file)
    t.is(answer.headers['x-content-type-options'], 'nosniff')
    for (const [, named = ''] of answer.body.matchAll(/from '\.\/([^']+)'/g)) {
      t.true(files.includes(named), `${file} imports ${named}`)
    }
  }
  t.is((await ask(handler, '/page/index.html')).status, 404)
  handler.close()
})

test('a znode is shown with its stat, its ACL and its data as stored', async (t) => {
  const made = await zk.create('/shown', 'Grüße', { stat: true })
  const shown = await znode('/shown')
  t.deepEqual(shown.stat, { ...made.stat })
  t.deepEqual(shown.acl, [{ perms: 31, scheme: 'world', id: 'anyone' }])
  t.deepEqual(shown.data, { bytes: 7, isCut: false, text: 'Grüße' })
  await zk.setData('/shown', Uint8Array.of(0xff, 0x00))
  t.deepEqual((await znode('/shown')).data, { bytes: 2, isCut: false, base64: '/wA=' })
  // The data is cut in the middle of a character.
  await zk.setData('/shown', `x${'ü'.repeat(40_000)}`)
  const { data } = await znode('/shown')
  t.deepEqual([data.bytes, data.isCut, data.text], [80_001, true, `x${'ü'.repeat(32_767)}`])
  const all = await answerTo('/api/data?path=%2Fshown')
  t.is(Buffer.byteLength(all.body), 80_001)
})

test('a long list of children is split into pages that contain each child once, in order', async (t) => {
  await zk.create('/many')
  const names = Array.from({ length: 450 }, (_, index) => `n${(index * 7919) % 450}`)
  await Promise.all(names.map((name) => zk.create(`/many/${name}`)))
  const found: string[] = []
  let after: string | undefined
  do {
    const page = await znode('/many', after === undefined ? '' : `&after=${after}`)
    t.true(page.children.length <= 200)
    t.is(page.matching, 450)
    found.push(...page.children.map(({ name }) => name))
    after = page.next
  } while (after !== undefined)
  t.deepEqual(found, names.toSorted())
  const filtered = await znode('/many', '&filter=44')
  t.deepEqual([filtered.matching, filtered.children.length], [14, 14])
})

test('sessions are shown with their replica and their ephemerals', async (t) => {
  const [first, second] = [await zk.replica.openSession(), await zk.replica.openSession()]
  await zk.createPath('/owned')
  for (const name of ['a', 'b', 'c', 'd', 'e', 'f', 'g'])
    await first.create(`/owned/${name}`, 'x', { ephemeral: true })
  const { sessions } = await read<SessionsReport>(`/api/sessions?id=${first.id}`)
  t.is(sessions[0]?.member, 1)
  t.is(sessions[0]?.paths.length, 7)
  const page = await read<SessionsReport>(`/api/sessions?after=${first.id - 1}&limit=1`)
  t.deepEqual(
    [page.sessions[0]?.id, page.sessions[0]?.paths.length, page.next],
    [first.id, 5, first.id],
  )
  const owners = await read<SessionsReport>('/api/sessions?owners=1&limit=1000')
  const ids = owners.sessions.map(({ id }) => id)
  t.true(ids.includes(first.id))
  t.false(ids.includes(second.id))
  const found: number[] = []
  for (let after: number | undefined = 0; after !== undefined;) {
    const one: SessionsReport = await read(`/api/sessions?after=${after}&limit=1`)
    found.push(...one.sessions.map(({ id }) => id))
    after = one.next
  }
  t.deepEqual(found, [zk.id, first.id, second.id])
  await Promise.all([first.close(), second.close()])
})

test('the console does not show znodes that its session may not read', async (t) => {
  const secret = [{ perms: 31, scheme: 'digest', id: 'a:hash' }]
  await zk.create('/secret', 'password', { acl: secret })
  const { status, body } = await answerTo(at('/secret'))
  t.is(status, 403)
  t.is(JSON.parse(body).error, 'NO_AUTH')
  t.is((await answerTo('/api/data?path=%2Fsecret')).status, 403)
})

test('wrong parameters are refused with their names', async (t) => {
  const refused = {
    '/api/znode?path=shown': /a path must start with/,
    '/api/znode?limit=0': /'limit' must be an integer from 1 to 1000, not "0"/,
    '/api/znode?depth=1': /unknown parameter "depth"/,
    '/api/data': /'path' is missing/,
    '/api/sessions?after=x': /'after' must be an integer/,
  }
  for (const [url, message] of Object.entries(refused)) {
    const { status, body } = await answerTo(url)
    t.is(status, 400, url)
    t.regex(JSON.parse(body).message, message)
  }
  t.is((await answerTo(at('/nothing'))).status, 404)
})

test('the console writes only with the option `write`', async (t) => {
  for (const method of ['POST', 'PUT', 'DELETE']) {
    const { status } = await answerTo(
      `${at('/unwanted')}&version=-1`,
      {},
      { method, headers: WRITE },
    )
    t.is(status, 405, method)
  }
  t.is(zk.existsSync('/unwanted'), null)
  t.false((await znode('/')).canWrite)
})

test('a write fails if the znode has changed since it was read', async (t) => {
  const options = { write: true }
  const write = (method: string, query = '', body = ''): Promise<Answer> =>
    answerTo(at('/written') + query, options, { method, headers: WRITE, body })
  t.is((await write('POST', '', 'one')).status, 201)
  t.is((await write('PUT', '', 'two')).status, 400)
  t.is((await write('PUT', '&version=0', 'two')).status, 200)
  const late = await write('PUT', '&version=0', 'three')
  t.is(late.status, 409)
  t.is(JSON.parse(late.body).error, 'BAD_VERSION')
  t.is(zk.getDataSync('/written', { encoding: 'utf8' }).data, 'two')
  t.is((await write('DELETE', '&version=0')).status, 409)
  t.is((await write('DELETE', '&version=1')).status, 200)
  t.is(zk.existsSync('/written'), null)
  t.is((await write('POST', '', 'x'.repeat(1024 * 1024 + 1))).status, 413)
})

test('a page of another site cannot write', async (t) => {
  const options = { write: true }
  const post = (headers: Record<string, string>): Promise<Answer> =>
    answerTo(at('/forged'), options, { method: 'POST', headers })
  t.is((await post({})).status, 403)
  t.is((await post({ ...WRITE, 'sec-fetch-site': 'cross-site' })).status, 403)
  t.is((await post({ ...WRITE, 'sec-fetch-site': 'same-site' })).status, 403)
  t.is(zk.existsSync('/forged'), null)
  const own = { ...WRITE, 'sec-fetch-site': 'same-origin' }
  t.is((await post(own)).status, 201)
})

test('with a token all clients can load the page, and only clients with the token get data', async (t) => {
  const options = { token: 'secret', write: true }
  const far = { host: 'example.com', 'x-forwarded-for': '10.0.0.7' }
  t.is((await answerTo('/', options, { headers: far })).status, 200)
  for (const url of [
    '/api/history',
    '/api/members',
    '/api/search?text=a',
    '/api/sessions',
    '/api/recipes',
    '/api/data?path=/',
    at('/'),
  ]) {
    t.is((await answerTo(url, options)).status, 401, url)
    const headers = { ...far, authorization: 'Bearer secret' }
    t.is((await answerTo(url, options, { headers })).status, 200, url)
  }
  t.is((await answerTo(at('/no'), options, { method: 'POST', headers: WRITE })).status, 401)
})

test('the token may come in a header of its own, beside the password of a proxy', async (t) => {
  const authorization = `Basic ${btoa('ops:password')}`
  const statusWith = async (headers: Record<string, string>): Promise<unknown> =>
    (await answerTo('/status', { token: 'secret' }, { headers })).status
  t.is(await statusWith({ authorization, 'x-vivarium-token': 'secret' }), 200)
  t.is(await statusWith({ authorization: 'Bearer secret', 'x-vivarium-token': '' }), 200)
  t.is(await statusWith({ authorization }), 401)
  // A 401 would make the browser forget the password.
  for (const token of ['', 'wrong'])
    t.is(await statusWith({ authorization, 'x-vivarium-token': token }), 403)
})

test('the application keeps its own root path, and the console is at the path of the handler', async (t) => {
  const handler = unlocked(zk)
  const root: RequestListener = (asked, response) => {
    handler(asked, response, () => response.end('the application'))
  }
  for (const url of ['/', '/api/znode', '/page/main.js', '/servingz']) {
    t.is((await ask(root, url)).body, 'the application', url)
  }
  // Express mounts a handler in this way.
  const mounted: RequestListener = (asked, response) => {
    const originalUrl = asked.url ?? ''
    Object.assign(asked, { originalUrl, url: originalUrl.replace('/vivarium', '') || '/' })
    root(asked, response)
  }
  t.regex((await ask(mounted, '/vivarium/')).body, /<title>Vivarium/)
  const { status, headers } = await askForAll(mounted, '/vivarium')
  t.deepEqual([status, headers.location], [308, './vivarium/'])
  handler.close()
  const below = unlocked(zk, { path: '/vivarium' })
  t.is((await askForAll(below, '/vivarium')).headers.location, './vivarium/')
  t.is((await ask(below, '/vivarium/')).status, 200)
  below.close()
})

test('without a leader the tree can still be read', async (t) => {
  const world = await ensemble({ size: 3 })
  t.teardown(() => world.close())
  const one = await world.join(1)
  await one.create('/kept', 'data')
  await world.partition([1], [2, 3])
  await world.until(() => !one.replica.status().established)
  const handler = unlocked(one)
  const { status, body } = await ask(handler, at('/kept'))
  handler.close()
  t.is(status, 200)
  t.is(JSON.parse(body).data.text, 'data')
  t.false('acl' in JSON.parse(body))
})

test('a session that waits for a leader does not hold up the view of a znode', async (t) => {
  const world = await ensemble({ size: 3 })
  t.teardown(() => world.close())
  const one = await world.join(1, { resume: true })
  await one.create('/kept', 'data')
  const handler = unlocked(one)
  t.teardown(() => handler.close())
  const view = async (): Promise<ZnodeReport> => JSON.parse((await ask(handler, at('/kept'))).body)
  t.truthy((await view()).acl)
  await world.partition([1], [2, 3])
  one.create('/pending').catch(() => undefined)
  await world.until(() => !one.replica.status().established)
  const { data, acl } = await view()
  t.deepEqual([data.text, acl], ['data', undefined])
})

test('when its session has expired, the console continues with the same identities and namespace', async (t) => {
  const world = await ensemble({ size: 1 })
  t.teardown(() => world.close())
  const one = await world.join(1)
  await one.addAuth('digest', 'alice:secret')
  await one.create('/part')
  await one.create('/part/own', 'data', { acl: [{ scheme: 'auth', id: '', perms: 31 }] })
  const handler = unlocked(one.namespace('/part'))
  await world.expire(one)
  const { status, body } = await ask(handler, at('/own'))
  t.deepEqual([status, JSON.parse(body).data.text], [200, 'data'])
  handler.close()
  await world.advance(100)
  t.is(one.replica.status().ownSessions, 0)
})

test('the page shows JSON data with its original indentation', async (t) => {
  const url = pathToFileURL(rootPath('lib/admin/page/json-text.js'))
  const { indent } = (await import(url.href)) as { indent: (text: string) => string | undefined }
  const stored = '{"a":12345678901234567890,"a" : [1, "x, {y}: \\"z\\"" ], "b":{ }}'
  const lines = ['{', '  "a": 12345678901234567890,', '  "a": [', '    1,']
  lines.push('    "x, {y}: \\"z\\""', '  ],', '  "b": {}', '}')
  t.is(indent(stored), lines.join('\n'))
  for (const other of ['12', '"text"', '{a: 1}', '[1,', '']) t.is(indent(other), undefined)
})

test('a defect in a route of the console gets status 500, and its message goes only into a warning', async (t) => {
  const status = (): never => {
    // Each text is warned of only once in a process.
    throw new Error('a defect of the console')
  }
  const replica = { status: () => zk.replica.status() } as Session['replica']
  // The handler's timers run in this context, and must not meet the defect.
  const inTimer = new AsyncLocalStorage<true>()
  const handler = inTimer.run(true, () => unlocked({ replica }))
  t.teardown(() => handler.close())
  Object.assign(replica, { status: () => (inTimer.getStore() ? zk.replica.status() : status()) })
  const warnings = warningsLike(t, /could not answer a request: .*a defect/)
  const answer = await ask(handler, '/api/members')
  t.is(answer.status, 500)
  t.notRegex(answer.body, /a defect/)
  t.is((await warnings()).length, 1)
})
