/**
 * Controls Debian's headless Chromium over its debugging protocol, through a pipe. This needs no
 * library.
 */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'

const PROGRAM = '/usr/bin/chromium'
/** A name for this machine that the browser does not trust as it trusts `localhost`. */
export const REMOTE_NAME = 'ops.test'
const OPTIONS = [
  '--headless=new',
  '--no-sandbox',
  '--disable-gpu',
  '--no-first-run',
  '--no-proxy-server',
  `--host-resolver-rules=MAP ${REMOTE_NAME} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1`,
]
const WAIT_MS = 60_000

export const isInstalled: boolean = existsSync(PROGRAM)

interface Message {
  readonly id?: number
  readonly method?: string
  readonly params?: unknown
  readonly result?: Record<string, unknown>
  readonly error?: unknown
}

export interface Point {
  readonly x: number
  readonly y: number
}

interface Login {
  readonly username: string
  readonly password: string
}

export class Page {
  /** The errors of the page, and all addresses from which it has requested files. */
  readonly problems: string[] = []
  readonly requests: string[] = []
  /** How often the browser has asked its user for a password. */
  passwordPrompts = 0
  readonly #login: Login | undefined
  readonly #child: ChildProcess
  readonly #dir: string = mkdtempSync(join(tmpdir(), 'vivarium-chromium-'))
  readonly #answers = new Map<number, (message: Message) => void>()
  #session: unknown
  #rest = ''

  private constructor(login: Login | undefined) {
    this.#login = login
    const own = ['--remote-debugging-pipe', `--user-data-dir=${this.#dir}`, 'about:blank']
    const stdio = ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'] as const
    this.#child = spawn(PROGRAM, [...OPTIONS, ...own], { stdio: [...stdio] })
    const output = this.#child.stdio[4] as Readable
    output.setEncoding('utf8').on('data', (text: string) => this.#onText(text))
    // The pipes break if the browser is killed while a request is being continued.
    for (const pipe of [this.#child.stdio[3], output]) pipe?.on('error', () => undefined)
  }

  /** @param login What the user types when the browser asks for a password. */
  static async open(url: string, login?: Login): Promise<Page> {
    const page = new Page(login)
    const { targetId } = await page.#ask('Target.createTarget', { url: 'about:blank' })
    const to = { targetId, flatten: true }
    page.#session = (await page.#ask('Target.attachToTarget', to))['sessionId']
    for (const domain of ['Runtime', 'Log', 'Network']) await page.#ask(`${domain}.enable`)
    if (login !== undefined) await page.#ask('Fetch.enable', { handleAuthRequests: true })
    await page.#ask('Page.navigate', { url })
    return page
  }

  /**
   * Resolves with the value of an expression in the page, once it is not `undefined`, `null`,
   * `false` or `''`.
   */
  async until(expression: string): Promise<unknown> {
    const end = performance.now() + WAIT_MS
    while (performance.now() < end) {
      const { result } = await this.#ask('Runtime.evaluate', { expression, returnByValue: true })
      const { value, subtype } = result as { value?: unknown; subtype?: string }
      if (Boolean(value) && subtype !== 'error') return value
      await delay(50)
    }
    throw new Error(`never in the page: ${expression}`)
  }

  async go(url: string): Promise<void> {
    await this.#ask('Page.navigate', { url })
  }

  /** Clicks with the mouse at that point of the window; twice if `count` is 2. */
  async clickAt({ x, y }: Point, count = 1): Promise<void> {
    await this.#ask('Input.dispatchMouseEvent', { type: 'mouseMoved', x, y })
    for (let clickCount = 1; clickCount <= count; clickCount += 1)
      await this.pressAt({ x, y }, clickCount)
  }

  /** @param clickCount The number of this click in a row of them. */
  async pressAt({ x, y }: Point, clickCount: number): Promise<void> {
    for (const type of ['mousePressed', 'mouseReleased'])
      await this.#ask('Input.dispatchMouseEvent', { type, x, y, button: 'left', clickCount })
  }

  /** Types into the field with the focus. */
  async type(text: string): Promise<void> {
    await this.#ask('Input.insertText', { text })
  }

  async screenshot(): Promise<Buffer> {
    const { data } = await this.#ask('Page.captureScreenshot', { captureBeyondViewport: true })
    return Buffer.from(data as string, 'base64')
  }

  async resize(width: number, height: number): Promise<void> {
    const metrics = { width, height, deviceScaleFactor: 1, mobile: false }
    await this.#ask('Emulation.setDeviceMetricsOverride', metrics)
  }

  async close(): Promise<void> {
    const ended = once(this.#child, 'close')
    this.#child.kill('SIGKILL')
    await ended
    // Child processes of the browser may still write. Unlike `rmSync`, each retry of `rm` lists the
    // files again.
    await rm(this.#dir, { recursive: true, force: true, maxRetries: 20 })
  }

  #ask(method: string, params: object = {}): Promise<Record<string, unknown>> {
    const id = this.#answers.size + 1
    const sessionId = this.#session
    const input = this.#child.stdio[3] as Writable
    input.write(`${JSON.stringify({ id, method, params, sessionId })}\0`)
    return new Promise((resolve, reject) => {
      this.#answers.set(id, ({ result, error }) => {
        if (result !== undefined) resolve(result)
        else reject(new Error(`${method}: ${JSON.stringify(error)}`))
      })
    })
  }

  /** Each message ends with a zero byte. */
  #onText(text: string): void {
    const parts = (this.#rest + text).split('\0')
    this.#rest = parts.pop() ?? ''
    for (const part of parts) {
      const message = JSON.parse(part) as Message
      if (message.id !== undefined) this.#answers.get(message.id)?.(message)
      else this.#onEvent(message)
    }
  }

  #onEvent({ method, params }: Message): void {
    if (method === 'Fetch.requestPaused') this.#continue('Fetch.continueRequest', params)
    if (method === 'Fetch.authRequired') {
      this.passwordPrompts += 1
      const authChallengeResponse = { response: 'ProvideCredentials', ...this.#login }
      this.#continue('Fetch.continueWithAuth', params, { authChallengeResponse })
    }
    if (method === 'Network.requestWillBeSent') {
      this.requests.push((params as { request: { url: string } }).request.url)
    }
    if (method === 'Runtime.exceptionThrown' || method === 'Log.entryAdded') {
      this.problems.push(JSON.stringify(params))
    }
  }

  /** Lets a paused request go on. That fails if the page has cancelled the request meanwhile. */
  #continue(method: string, paused: unknown, more: object = {}): void {
    const { requestId } = paused as { requestId: string }
    this.#ask(method, { requestId, ...more }).catch(() => undefined)
  }
}
