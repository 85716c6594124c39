/** Real replicas in the thread of a serial test, with their sockets in a temporary directory. */
import { realpathSync } from 'node:fs'
import { replace } from '../../fake-process.js'
import { Host } from '../../../lib/shell/host/host.js'
import type { ThreadOptions } from '../../../lib/shell/thread/thread-options.js'
import { temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'

export type Kind = 'shared' | 'listed' | 'instance'

export class Directory {
  readonly dir: string
  /** The hosts that have tried to start, in that order. */
  readonly hosts: Host[] = []
  /** If set, it is called instead of the start of a host. */
  onStart: (() => void) | undefined

  constructor(scope: Scope) {
    this.dir = realpathSync(temporaryDirectory(scope))
    const start = Reflect.get(Host.prototype, 'start')
    const run = (host: Host) => {
      this.hosts.push(host)
      return this.onStart === undefined ? start.call(host) : this.onStart()
    }
    replace(scope, Host.prototype, 'start', function (this: Host) {
      return run(this)
    })
  }

  /** The options of the only voter, unless `changes` of its ensemble say otherwise. */
  options(kind: Kind, changes: object = {}, others: object = {}): ThreadOptions {
    const listen = `unix:${this.dir}/main.sock`
    const ensemble = {
      shared: { size: 1, observer: false },
      listed: { id: 1, listen, peers: [[1, listen]] },
      instance: { service: 'a', listen, address: listen, zone: '', size: 1, founders: 1 },
    }[kind]
    const fixed = { dir: this.dir, insecure: false, bounds: {}, timing: {} }
    return { ...fixed, ensemble: { kind, ...ensemble, ...changes }, ...others } as never
  }
}
