/** Uses the console in a browser as an operator does, beside a server that can be made to fail. */
import { once } from 'node:events'
import { ServerResponse, createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { admin } from '../../../lib/admin/index.js'
import type { SharedSource } from '../../../lib/app/session/service.js'
import { open } from '../../../lib/index.js'
import { world } from '../testing/support.js'
import { Page, isInstalled } from './chromium.js'
import type { Point } from './chromium.js'

/**
 * What the server does with a request. `held` waits for `release`, `down` cuts the connection, and
 * `mute` runs the request but never answers.
 */
type Fault = 'held' | 'down' | 'mute'

/** The tests of a file share one browser. */
export const inChromium = isInstalled ? ava.serial : ava.serial.skip
let browser: Promise<Page> | undefined
ava.after.always(async () => (await browser)?.close())

/** The page's timeouts end only by `expire`, so that a busy machine causes none. */
const TIMEOUTS = `(window.timeouts = [], AbortSignal.timeout = (ms) => {
  const controller = new AbortController()
  if (ms > 0 && ms <= 120000) timeouts.push(controller)
  return controller.signal
}, true)`

/** A member with a session, and the `Shared` on that session. */
export async function scene(t: ExecutionContext) {
  const ensemble = await world(t, { size: 1 })
  const zk = await ensemble.join(1, { resume: true })
  const shared = await open({ session: zk, onError: () => undefined })
  const text = (path: string) => zk.getDataSync(path, { encoding: 'utf8' }).data
  return { ensemble, zk, shared, text }
}

export async function operate(t: ExecutionContext, from: object, view: string) {
  const handler = admin(from as SharedSource, { write: true, token: 'key' })
  const held: (() => void)[] = []
  /** The method and the URL of each request. */
  const requests: string[] = []
  let faults: readonly [RegExp, Fault] | undefined
  const server = createServer((request, response) => {
    const line = `${request.method} ${request.url}`
    requests.push(line)
    const fault = faults?.[0].test(line) ? faults[1] : undefined
    const run = (): void => {
      if (faults?.[0].test(line) && faults[1] === 'down') request.socket.destroy()
      else handler(request, fault === 'mute' ? new ServerResponse(request) : response)
    }
    if (fault === 'held') held.push(run)
    else run()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const page = await (browser ??= Page.open('about:blank'))
  t.teardown(async () => {
    await page.go('about:blank')
    handler.close()
    server.close()
    server.closeAllConnections()
  })
  await page.resize(1280, 800)
  await page.go(`http://127.0.0.1:${(server.address() as AddressInfo).port}/#token=key`)
  await page.until(`location.hash === '#overview'`)
  await page.until(TIMEOUTS)
  const run = (code: string) => page.until(`(${code}, true)`)
  const find = (text: string, selector: string): string =>
    `[...document.querySelectorAll(${JSON.stringify(selector)})].find((one) =>
      one.textContent.includes(${JSON.stringify(text)}) && !one.closest('[inert]'))`
  const operator = {
    page,
    requests,
    run,
    open: (hash: string) => run(`location.hash = ${JSON.stringify(hash)}`),
    /** Waits for an element with that text, and resolves with its whole text. */
    sees: async (text: string, selector = 'body') =>
      String(await page.until(`${find(text, selector)}?.innerText`)),
    misses: (text: string, selector = 'body') => page.until(`!${find(text, selector)}`),
    press: (text: string, selector = 'button:enabled') => run(`${find(text, selector)}.click()`),
    pointOf: async (text: string, selector = 'button') =>
      (await page.until(`(({ x, y, width, height }) => ({ x: x + width - 10, y: y + height / 2 }))(
        ${find(text, selector)}.getBoundingClientRect())`)) as Point,
    fill: async (selector: string, text: string): Promise<void> => {
      await run(`(one => (one.focus(), one.select()))(document.querySelector('${selector}'))`)
      await page.type(text)
    },
    fail: (pattern: RegExp, fault: Fault): void => void (faults = [pattern, fault]),
    heal: (): void => void (faults = undefined),
    held,
    release: (): void => held.splice(0).forEach((one) => one()),
    expire: () => run('timeouts.splice(0).forEach((one) => one.abort())'),
  }
  await operator.open(view)
  return operator
}
