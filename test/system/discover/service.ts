/** A service whose instances run on loopback, each in a thread of the test's process. */
import { join as pathOf } from 'node:path'
import { join } from '../../../lib/app/join/join.js'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'
import type { Session } from '../../../lib/app/session/session.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'

export class Service {
  /** What `discover` answers. */
  listed: string[] = []
  /** The `join` of the release that new instances run. */
  joinBy: typeof join = join
  readonly root: string
  readonly #scope: Scope

  constructor(scope: Scope) {
    this.#scope = scope
    this.root = temporaryDirectory(scope)
  }

  /** The options of an instance at a new address, which is listed from now on. */
  async options(name: string, more: Partial<JoinOptions> = {}): Promise<JoinOptions> {
    const listen = `127.0.0.1:${await freePorts(1)}`
    this.listed.push(listen)
    const discover = () => this.listed
    return {
      dir: pathOf(this.root, name),
      discover,
      listen,
      secret: 'the secret of the test',
      ...more,
    }
  }

  async start(name: string, more: Partial<JoinOptions> = {}): Promise<Session> {
    const zk = await this.join(await this.options(name, more))
    await eventually(`${name} is settled`, () => zk.replica.status().settled === true)
    return zk
  }

  startAll(names: string, more: Partial<JoinOptions> = {}): Promise<Session[]> {
    return Promise.all(names.split(' ').map((name) => this.start(name, more)))
  }

  join(options: JoinOptions): Promise<Session> {
    const stop = new AbortController()
    const joining = this.joinBy({ ...options, signal: stop.signal })
    const ended = joining.catch(() => undefined)
    this.#scope.teardown(async () => {
      stop.abort()
      await (await ended)?.close({ timeout: 100 })
    })
    return joining
  }
}

export function idOf(zk: Session): number {
  return zk.replica.status().id
}

export function votersAre(zk: Session, voters: readonly Session[]): Promise<void> {
  const ids = voters.map(idOf).sort((a, b) => a - b)
  return eventually(`the voters are ${ids.join()}`, () => {
    const status = zk.replica.status()
    return status.established && status.voters.join() === ids.join()
  })
}
