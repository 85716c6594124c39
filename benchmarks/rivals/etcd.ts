/**
 * etcd as a contender: three servers with default settings. The client speaks gRPC over Node's
 * HTTP/2, as a Node service would. With many outstanding requests that client is the limit, so only
 * single requests are compared.
 */
import { spawn, spawnSync } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:http2'
import type { ClientHttp2Session } from 'node:http2'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import '../../test/guard.js'
import { freePorts } from '../../test/support.js'
import { drive } from '../harness/run.js'
import type { Writer } from '../harness/run.js'

const INDEXES = [0, 1, 2]
const START_ATTEMPTS = 300
/** Field 7 of a RangeRequest: the member answers from its own state, as the other contenders do. */
const SERIALIZABLE = Buffer.of(7 << 3, 1)

/** Resolves when all three serve; with none if there is no `etcd` on the path. */
export async function startEtcds(dir: string): Promise<Writer[]> {
  if (spawnSync('etcd', ['--version']).error !== undefined) return []
  const first = await freePorts(2 * INDEXES.length)
  const clientUrl = (index: number): string => `http://127.0.0.1:${first + index}`
  const peerUrl = (index: number): string => clientUrl(index + INDEXES.length)
  return Promise.all(
    INDEXES.map(async (index) => {
      const flags = [
        `--name=${index}`,
        `--data-dir=${join(dir, String(index))}`,
        `--listen-client-urls=${clientUrl(index)}`,
        `--advertise-client-urls=${clientUrl(index)}`,
        `--listen-peer-urls=${peerUrl(index)}`,
        `--initial-advertise-peer-urls=${peerUrl(index)}`,
        `--initial-cluster=${INDEXES.map((each) => `${each}=${peerUrl(each)}`).join()}`,
      ]
      const server = spawn('etcd', flags, { stdio: 'ignore' })
      const isLeader = await isLeading(clientUrl(index))
      return writerOf(server, connect(clientUrl(index)), isLeader)
    }),
  )
}

/** Waits until the member has a leader. */
async function isLeading(url: string): Promise<boolean> {
  for (let attempt = 0; attempt < START_ATTEMPTS; attempt += 1) {
    const metrics = await fetch(`${url}/metrics`).then(
      (answer) => answer.text(),
      () => '',
    )
    if (metrics.includes('\netcd_server_has_leader 1'))
      return metrics.includes('\netcd_server_is_leader 1')
    await delay(100)
  }
  throw new Error(`etcd at ${url} has no leader`)
}

function writerOf(server: ChildProcess, client: ClientHttp2Session, isLeader: boolean): Writer {
  return {
    isLeader,
    run(run) {
      const [method, rest] =
        run.isRead === true ? ['Range', SERIALIZABLE] : ['Put', field(2, 'x'.repeat(run.bytes))]
      return drive(run, (znode) => call(client, method, [field(1, `/${znode}`), rest]))
    },
    async close() {
      client.destroy()
      server.kill('SIGKILL')
      await once(server, 'exit')
    },
  }
}

/** A protobuf field with fewer than 16,384 ASCII characters. */
function field(number: number, text: string): Buffer {
  const head = Buffer.of((number << 3) | 2, text.length | 0x80, text.length >> 7)
  return Buffer.concat([head, Buffer.from(text)])
}

function call(client: ClientHttp2Session, method: string, fields: Buffer[]): Promise<void> {
  const message = Buffer.concat([Buffer.alloc(5), ...fields])
  message.writeUInt32BE(message.length - 5, 1)
  const stream = client.request({
    ':method': 'POST',
    ':path': `/etcdserverpb.KV/${method}`,
    'content-type': 'application/grpc',
    te: 'trailers',
  })
  return new Promise((resolve, reject) => {
    let isOk = false
    stream.on('trailers', (trailers) => (isOk = trailers['grpc-status'] === '0'))
    stream.on('end', () => (isOk ? resolve() : reject(new Error(`etcd refused a ${method}`))))
    stream.on('error', reject).resume().end(message)
  })
}
