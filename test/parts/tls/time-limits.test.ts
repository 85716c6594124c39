/** How long TLS waits for a handshake, for the last bytes, and before it reads its files again. */
import { FakeProcess, emitterAs } from '../../fake-process.js'
import { rmSync, writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { rootCertificates } from 'node:tls'
import ava from 'ava'
import { Acceptor } from '../../../lib/shell/tls/acceptor.js'
import { Credentials, checkClientTls } from '../../../lib/shell/tls/credentials.js'
import { finish } from '../../../lib/shell/tls/finish.js'
import { temporaryDirectory } from '../../support.js'

const test = ava.serial

test('a socket that is silent, plain or one too many is refused once, with its address', async (t) => {
  const clock = new FakeProcess(t)
  const lines: string[] = []
  const acceptor = new Acceptor(
    { context: {} } as Credentials,
    { timeoutMs: 100, pendingMax: 3, explains: false },
    { accepted: () => t.fail(), refused: (refusal, detail) => lines.push(`${refusal}: ${detail}`) },
  )
  const sockets = ['a', 'b', 'c', 'd'].map((remoteAddress) =>
    Object.assign(new PassThrough(), { remoteAddress }),
  )
  for (const socket of sockets) acceptor.accept(socket as never)
  sockets[1]?.write('plain')
  sockets[2]?.destroy(new Error('reset'))
  t.is(await clock.msUntil(() => sockets.every(({ destroyed }) => destroyed)), 100)
  t.deepEqual(lines, [
    'TLS_FAILED: a was refused: more than 3 TLS handshakes are unfinished',
    'TLS_MISMATCH: b does not use TLS, which is required here',
    'TLS_FAILED: d was refused: the TLS handshake took too long',
  ])
})

test('a socket is closed when its last bytes are sent, or after 500 ms', async (t) => {
  const clock = new FakeProcess(t)
  for (const isRead of [true, false]) {
    const socket: Socket = emitterAs({
      end: (done: () => void) => isRead && done(),
      destroy: () => Object.assign(socket, { destroyed: true }).emit('close'),
    })
    finish(socket)
    t.is(await clock.msUntil(() => socket.destroyed), isRead ? 0 : 500)
    finish(socket)
    t.is(clock.timers.size, 0)
  }
})

test('changed files are read after a second, and each unusable change gets one warning', async (t) => {
  const clock = new FakeProcess(t)
  const ca = join(temporaryDirectory(t), 'ca.pem')
  const write = (count: number) => writeFileSync(ca, rootCertificates.slice(0, count).join('\n'))
  write(1)
  const credentials = new Credentials(checkClientTls({ ca }))
  const after = async (ms: number) => (await clock.advance(ms), credentials.context)
  const first = credentials.context
  t.is(await after(1000), first)
  write(2)
  t.is(await after(999), first)
  const second = await after(1)
  t.is((second.ca as string[]).length, 2)
  for (const change of [() => undefined, () => write(0), () => rmSync(ca)]) {
    change()
    t.is(await after(1000), second)
    t.is(await after(1000), second)
  }
  const start = "the changed TLS files cannot be used, the former ones stay in use: option 'tls.ca'"
  t.deepEqual(
    clock.warnings.map((text) => text.replace(/(?<=ENOENT).*/, '')),
    [`${start}: ${ca} is not a PEM file in UTF-8`, `${start} cannot be read: ENOENT`],
  )
})
