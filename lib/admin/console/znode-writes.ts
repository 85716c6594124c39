/** The console's write route that creates, changes or deletes one znode. */
import type { IncomingMessage } from 'node:http'
import { abortable } from '../../recipes/common/requests.js'
import { argumentError, badArguments } from '../../app/api/arguments.js'
import { checkSameZnode, op } from '../../app/api/op.js'
import { outcomeUnknown } from '../../app/api/refusal.js'
import type { Session } from '../../app/session/session.js'
import { timeoutSignal } from '../../shell/time/real-time.js'
import { json } from '../answer.js'
import type { Answer } from '../answer.js'
import { Query } from './query.js'
import type { SettingsChecks } from './settings-check.js'

/** The greatest size of a znode's data. */
const DATA_BYTES_MAX = 1024 * 1024
/** The time after which a write is aborted, for example because there is no leader. */
export const WAIT_MS = 10_000
/** The version that matches any version of a znode. */
const ANY = -1

/**
 * POST creates a znode, PUT sets its data, and DELETE deletes it. The body of the request is the
 * new data. A version starts again in a new znode, so only `czxid` tells which znode is meant.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if a parameter is invalid, or a body parser has consumed the
 *   body.
 * @throws TypeError (`DATA_TOO_LARGE`) if the body is too large for a znode.
 * @throws ZooKeeperError if the write fails. After `OUTCOME_UNKNOWN`, the write may still take
 *   effect.
 */
export async function writeZnode(
  session: Session,
  request: IncomingMessage,
  settings: SettingsChecks,
): Promise<Answer> {
  const { method, url = '' } = request
  const query = new Query(url, method === 'POST' ? ['path'] : ['path', 'version', 'czxid'])
  const path = query.required('path')
  const options = { signal: timeoutSignal(WAIT_MS) }
  const checkedBody = async (): Promise<Uint8Array> => {
    const data = await bodyOf(request)
    settings.check(path, data)
    return data
  }
  if (method === 'POST') {
    const made = await session.create(path, await checkedBody(), { ...options, stat: true })
    return json(made, 201)
  }
  query.required('version')
  const version = query.integer('version', ANY, ANY, Number.MAX_SAFE_INTEGER)
  const czxid = query.integer('czxid', ANY, 0, Number.MAX_SAFE_INTEGER)
  const checks = czxid === ANY ? [] : [checkSameZnode(path, czxid)]
  const change =
    method === 'PUT' ? op.setData(path, await checkedBody(), version) : op.delete(path, version)
  const result = (await session.multi([...checks, change], options)).at(-1)
  return json({ path, stat: result?.kind === 'setData' ? result.stat : undefined })
}

/**
 * Runs a write with a timeout.
 *
 * @throws ZooKeeperError `OUTCOME_UNKNOWN` if the write has not settled after `WAIT_MS`.
 */
export async function withWriteTimeout<T>(write: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const signal = timeoutSignal(WAIT_MS)
  try {
    return await abortable(write(signal), signal)
  } catch (error) {
    throw error === signal.reason ? outcomeUnknown(`no answer came within ${WAIT_MS} ms`) : error
  }
}

export async function bodyOf(
  request: IncomingMessage,
  what: string = 'the data of a znode',
  bytesMax: number = DATA_BYTES_MAX,
): Promise<Uint8Array> {
  const { body } = request as { readonly body?: unknown }
  if (Buffer.isBuffer(body)) return body
  if (request.readableEnded && Number(request.headers['content-length'] ?? 1) > 0) {
    throw badArguments(
      'the request body was already read by a body parser; send it as application/octet-stream',
    )
  }
  const chunks: Uint8Array[] = []
  let bytes = 0
  // The request must not be destroyed if the loop is left early. Otherwise the client would not get
  // the answer.
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length
    if (bytes > bytesMax) {
      throw argumentError('DATA_TOO_LARGE', `${what} must have at most ${bytesMax} bytes`)
    }
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}
