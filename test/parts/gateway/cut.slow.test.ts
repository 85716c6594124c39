// Connections that are cut at any moment. The newest answer proves which events have arrived, and
// the next connection gets all others.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { decodeNotification, decodeReplyHeader } from '../../../lib/shell/jute/replies.js'
import { ADD_WATCH_MODE, XID } from '../../../lib/shell/jute/opcodes.js'
import { IS_THOROUGH } from '../../thorough.js'
import { OPEN } from './raw-client.js'
import type { RawClient } from './raw-client.js'
import { client, servedThree } from './support.js'

const CUTS = IS_THOROUGH ? 60 : 20
const WRITE_EVERY_MS = 1

/** A client that watches all znodes, over one connection after the other. */
class Roamer {
  readonly heard = new Set<string>()
  /** Events that came after an answer with the same or a newer zxid. There must be none. */
  readonly late: string[] = []
  readonly #t: ExecutionContext
  readonly #session: RawClient['session']
  /** The newest zxid in an answer. */
  #since: number

  private constructor(t: ExecutionContext, session: RawClient['session'], since: number) {
    this.#t = t
    this.#session = session
    this.#since = since
  }

  static async begin(t: ExecutionContext, port: number): Promise<Roamer> {
    const raw = await client(t, port)
    const mode = ADD_WATCH_MODE.persistentRecursive
    const { zxid } = await raw.ask({ kind: 'addWatch', path: '/', mode })
    raw.destroy()
    return new Roamer(t, raw.session, Number(zxid))
  }

  /** Connects until the replica's state is new enough, and sets the watch again. */
  async goOn(port: number): Promise<RawClient> {
    const { sessionId = 0, password } = this.#session ?? {}
    const asked = { sessionId, password, lastZxidSeen: this.#since }
    for (;;) {
      const raw = await client(this.#t, port, asked).catch(() => undefined)
      if (raw === undefined) continue
      raw.send({
        kind: 'setWatches2',
        relativeZxid: this.#since,
        dataWatches: [],
        existWatches: [],
        childWatches: [],
        persistentWatches: [],
        persistentRecursiveWatches: ['/'],
      })
      return raw
    }
  }

  /** Collects events until the connection has ended. */
  async listen(raw: RawClient): Promise<void> {
    for (let frame = await raw.frame(); frame !== undefined; frame = await raw.frame()) {
      const { xid, zxid } = decodeReplyHeader(frame)
      if (xid === XID.notification) this.#hear(decodeNotification(frame).path, Number(zxid))
      else this.#since = Math.max(this.#since, Number(zxid))
    }
  }

  #hear(path: string, zxid: number): void {
    this.heard.add(path)
    if (zxid <= this.#since) this.late.push(path)
  }
}

/**
 * Creates several znodes in each txn.
 *
 * @returns A function that stops this, and returns all created paths.
 */
function write(t: ExecutionContext, writer: RawClient): () => Promise<string[]> {
  const written: string[] = []
  let isOver = false
  const writing = (async () => {
    while (!isOver) {
      const paths = Array.from({ length: 5 }, (_, index) => `/${written.length + index}`)
      const operations = paths.map((path) => {
        return { kind: 'create', path, data: undefined, acl: OPEN, flags: 0 } as const
      })
      t.is(await writer.err({ kind: 'multi', operations }), 0)
      written.push(...paths)
      await pause(WRITE_EVERY_MS)
    }
  })()
  return async () => {
    isOver = true
    await writing
    return written
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}

test('all events up to the zxid of an answer come before it, so a client that continues at another server misses none', async (t) => {
  const { gateways } = await servedThree(t)
  const portOf = (index: number): number => gateways[index % 3]?.port ?? 0
  const roamer = await Roamer.begin(t, portOf(0))
  const stop = write(t, await client(t, portOf(0)))
  for (let cut = 1; cut <= CUTS; cut++) {
    const raw = await roamer.goOn(portOf(cut))
    const listening = roamer.listen(raw)
    // The answers to these pings come between the events.
    const pings = setInterval(() => raw.send({ kind: 'ping' }, XID.ping), 1)
    await pause((cut * 7) % 20)
    clearInterval(pings)
    raw.destroy()
    await listening
  }
  const written = await stop()
  const last = await roamer.goOn(portOf(0))
  last.send({ kind: 'closeSession' })
  await roamer.listen(last)
  t.deepEqual(
    written.filter((path) => !roamer.heard.has(path)),
    [],
  )
  t.deepEqual(roamer.late, [])
  t.true(written.length > CUTS)
})
