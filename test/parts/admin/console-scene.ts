/** Calls the routes of a console on a simulated replica, without a server. */
import type { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import type { ExecutionContext } from 'ava'
import { Console } from '../../../lib/admin/console/console.js'
import { Directory } from '../../../lib/admin/directory.js'
import type { Session } from '../../../lib/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { world } from '../testing/support.js'
import { inOneSlice } from './one-slice.js'

// oxlint-disable-next-line typescript/no-explicit-any -- the tests compare the parsed answers
export type Report = any

export interface Scene {
  readonly ensemble: Ensemble
  readonly zk: Session
  /** Takes `METHOD route` or a route to read. Returns the report, or the refusal as a text. */
  readonly api: (line: string, body?: string) => Promise<Report>
}

export async function scene(t: ExecutionContext): Promise<Scene> {
  const ensemble = await world(t, { size: 1 })
  const zk = await ensemble.join(1)
  const routes = new Console(zk, { token: () => 'key', write: true }, new Directory(zk.replica))
  t.teardown(() => routes.close())
  const api: Scene['api'] = async (line, sent = '') => {
    const [route, method = 'GET'] = line.split(' ').toReversed()
    const url = `/api/${route}`
    const headers = { 'x-vivarium-token': 'key', 'x-vivarium-write': '1' }
    const request = Object.assign(Readable.from([Buffer.from(sent)]), { method, url, headers })
    const answer = (): ReturnType<Console['answerTo']> =>
      routes.answerTo(url.split('?')[0]!, request as unknown as IncomingMessage)
    const { status, body } = (await (method === 'GET' ? inOneSlice(answer) : answer()))!
    const { canWrite: _canWrite, ...report } = JSON.parse(String(body))
    return status < 300 ? report : `${status} ${report.error}: ${report.message}`
  }
  return { ensemble, zk, api }
}

export function fieldOf(name: string, rows: readonly Report[]): unknown[] {
  return rows.map((row) => row[name])
}
