// The console in a real browser, behind nginx with a password. Skipped without them: apt-get
// install chromium nginx.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { admin } from '../../../lib/admin/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { hasNginx, locationIn, startNginx } from '../../nginx.js'
import { temporaryDirectory } from '../../support.js'
import { world } from '../testing/support.js'
import { isInstalled, Page, REMOTE_NAME } from './chromium.js'

const LOGIN = { username: 'ops', password: 'open-sesame' }
const behindNginx = isInstalled && hasNginx ? test.serial : test.skip

/**
 * Starts nginx with the manual's `location` in front of the listener, and returns the console's
 * address.
 */
async function startProxy(
  t: ExecutionContext,
  listener: RequestListener,
  settings = '',
): Promise<URL> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const dir = temporaryDirectory(t)
  writeFileSync(join(dir, 'htpasswd'), `${LOGIN.username}:{PLAIN}${LOGIN.password}\n`)
  const location = locationIn('docs/running/console.md')
    .replace('9464', String((server.address() as AddressInfo).port))
    .replace('/etc/nginx', dir)
  const port = await startNginx(t, location, settings)
  return new URL(`http://${REMOTE_NAME}:${port}/vivarium/`)
}

async function openPage(t: ExecutionContext, url: URL): Promise<Page> {
  const page = await Page.open(url.href, LOGIN)
  t.teardown(() => page.close())
  return page
}

const press = (page: Page, text: string): Promise<unknown> =>
  page.until(
    `[...document.querySelectorAll('button')].some((one) => one.textContent === '${text}' && (one.click(), true))`,
  )
const see = (page: Page, text: string): Promise<unknown> =>
  page.until(`document.body.innerText.includes('${text}')`)

async function enterToken(page: Page, token: string): Promise<void> {
  await page.until(`document.querySelector('dialog [type=password]').value = '${token}'`)
  await press(page, 'Continue')
}

behindNginx(
  'behind nginx the console asks once for the password, reads, writes, and outlasts a restart',
  async (t) => {
    const zk = await (await world(t, { size: 1 })).join(1)
    await zk.create('/greeting', 'hello')
    const handler = admin(zk, { token: 'secret', write: true })
    t.teardown(() => handler.close())
    let isDown = false
    const url = await startProxy(t, (request, response) => {
      if (isDown) request.socket.destroy()
      else handler(request, response)
    })
    const page = await openPage(t, new URL('#znodes?path=/greeting', url))

    await enterToken(page, 'wrong')
    await see(page, 'does not accept this token')
    await enterToken(page, 'secret')
    await see(page, 'hello')
    await press(page, 'Change data')
    await page.until('document.querySelector("dialog textarea").value = "typed"')
    await press(page, 'Save')
    await page.until('document.querySelector("pre")?.textContent === "typed"')
    t.is(zk.getDataSync('/greeting', { encoding: 'utf8' }).data, 'typed')

    isDown = true
    await see(page, 'no answer from this server (502 Bad Gateway)')
    isDown = false
    await zk.setData('/greeting', 'restarted')
    await see(page, 'restarted')
    t.is(page.passwordPrompts, 1)
  },
)

behindNginx(
  'the page follows an action that takes longer than nginx waits, also with a password in its address',
  async (t) => {
    const zk = await (await world(t, { size: 1 })).join(1)
    const queue = new Queue(zk, '/mails')
    await queue.put('')
    await (await queue.takeLocked()).bury(new Error('planned'))
    const handler = admin(zk, { token: 'secret', write: true })
    t.teardown(() => handler.close())
    // The action gets no answer. It seems to run for six more requests after nginx has given up.
    let questionsLeft = Infinity
    const slow: RequestListener = (request, response) => {
      if (request.method === 'POST') response.on('close', () => (questionsLeft = 6))
      else if (!request.url?.startsWith('/api/progress')) handler(request, response)
      else response.end(questionsLeft-- > 0 ? '{"done":1,"total":2}' : '{}')
    }
    const url = await startProxy(t, slow, 'proxy_read_timeout 3s;')
    const page = await openPage(
      t,
      Object.assign(new URL('#queue?path=/mails&state=dead', url), LOGIN),
    )

    await enterToken(page, 'secret')
    await press(page, 'Retry all')
    await press(page, 'Retry 1')
    await see(page, 'has ended, but its result came too late')
    t.true(questionsLeft < 0)
  },
)
