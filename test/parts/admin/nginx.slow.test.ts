// The console in a real browser, behind nginx with a password. Skipped without them: apt-get
// install chromium nginx.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { admin } from '../../../lib/admin/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { freePorts, rootPath } from '../../support.js'
import { world } from '../testing/support.js'
import { isInstalled, Page, REMOTE_NAME } from './chromium.js'

const NGINX = '/usr/sbin/nginx'
const LOGIN = { username: 'ops', password: 'open-sesame' }
const behindNginx = isInstalled && existsSync(NGINX) ? test.serial : test.skip

/**
 * Starts nginx with the manual's `location` in front of the listener, and returns the console's
 * address.
 */
async function startNginx(
  t: ExecutionContext,
  listener: RequestListener,
  settings = '',
): Promise<URL> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const port = await freePorts(1)
  const dir = mkdtempSync(join(tmpdir(), 'vivarium-nginx-'))
  const manual = readFileSync(rootPath('docs/running/console.md'), 'utf8')
  const location = /```nginx\n([^]*?)```/
    .exec(manual)![1]!
    .replace('9464', String((server.address() as AddressInfo).port))
    .replace('/etc/nginx', dir)
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  )
  writeFileSync(join(dir, 'htpasswd'), `${LOGIN.username}:{PLAIN}${LOGIN.password}\n`)
  // A master process would overwrite its environment, by which test/guard.ts finds it after a
  // crash.
  writeFileSync(
    join(dir, 'nginx.conf'),
    `daemon off; master_process off; pid pid; events {} http { access_log off; ${folders.join(' ')} ${settings}
     server { listen 127.0.0.1:${port}; ${location} } }`,
  )
  const nginx = spawn(NGINX, ['-p', dir, '-c', 'nginx.conf', '-e', 'errors'], { stdio: 'ignore' })
  const ended = once(nginx, 'exit')
  t.teardown(async () => {
    nginx.kill()
    await ended
    server.close()
    server.closeAllConnections()
    rmSync(dir, { recursive: true })
  })
  // nginx writes this file once it listens.
  while (!existsSync(join(dir, 'pid'))) {
    if (nginx.exitCode !== null) throw new Error(readFileSync(join(dir, 'errors'), 'utf8'))
    await delay(20)
  }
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
    const url = await startNginx(t, (request, response) => {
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
  'the page still works with a server that knows only the header Authorization',
  async (t) => {
    const zk = await (await world(t, { size: 1 })).join(1)
    const handler = admin(zk, { token: 'secret' })
    const server = createServer((request, response) => {
      delete request.headers['x-vivarium-token']
      handler(request, response)
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    t.teardown(() => {
      handler.close()
      server.close()
      server.closeAllConnections()
    })
    const page = await openPage(
      t,
      new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`),
    )
    await enterToken(page, 'secret')
    t.true(await see(page, 'member 1'))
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
    const url = await startNginx(t, slow, 'proxy_read_timeout 3s;')
    const page = await openPage(
      t,
      Object.assign(new URL('#queue?path=/mails&state=dead', url), LOGIN),
    )

    await enterToken(page, 'secret')
    await press(page, 'Retry all')
    await press(page, 'Retry 1')
    await see(page, 'The action has ended')
    t.true(questionsLeft < 0)
  },
)
