/**
 * The body of `open`: checks the options, opens a session as a replica or a client, and wraps it in
 * a `Shared`.
 */
import { channel } from 'node:diagnostics_channel'
import { join } from '../app/join/join.js'
import { checkElectionTimeout } from '../app/join/join-options.js'
import type { Coordinator } from '../app/session/coordinator.js'
import { checkSupervisor } from '../app/session/lifecycle/supervision.js'
import { addOpenSession } from '../app/session/open-sessions.js'
import type { ClientCore } from '../client/session/client-core.js'
import { sweepIdleQueues } from '../recipes/queue/idle-queues.js'
import { SharedKeys } from '../recipes/store/shared-keys.js'
import { checkOpenOptions, deploymentOf } from './open-options.js'
import type { Deployment, OpenOptions } from './open-options.js'
import { OpenService } from './open-service.js'
import { Shared } from './shared.js'
import { checkVariableNames } from './unknown-variables.js'
import { Variables } from './variables.js'
import { Log } from '../app/api/log.js'
import { lazyModule } from '../app/api/loading.js'

const importClient = lazyModule(() => import('../client/index.js'))

const log = new Log('open')

/**
 * Publishes each session that `open` has connected. `vivarium/cluster` learns from it that a worker
 * is ready.
 */
const connected = channel('vivarium:client')

export async function start(
  options: OpenOptions = {},
  values: Readonly<Record<string, string | undefined>>,
): Promise<Shared> {
  checkOpenOptions(options)
  const budget = checkElectionTimeout(options.electionTimeout)
  // An older primary sets variables that are unknown here.
  checkSupervisor()
  checkVariableNames(values)
  const variables = new Variables(values)
  const deployment = deploymentOf(options, variables)
  if (log.isEnabled) logDeployment(deployment, values)
  const session = await sessionOf(deployment).catch((error: unknown) => {
    throw variables.explain(error)
  })
  SharedKeys.sweepChildren(session, '/stores', 'store')
  SharedKeys.sweepChildren(session, '/adapters', 'store')
  SharedKeys.sweepChildren(session, '/adapters', 'limits')
  SharedKeys.sweepChildren(session, '/limits', 'limits')
  sweepIdleQueues(session, '/queues')
  const { timeout, onError } = options
  const name = nameOf(deployment)
  const token = variables.token()
  const service = new OpenService(session, { name, timeout, onError, token }, budget)
  log.debug(
    'has opened %s, and calls time out after %d ms',
    name || 'the service',
    service.timeoutMs,
  )
  return new Shared(service)
}

async function sessionOf(deployment: Deployment): Promise<Coordinator> {
  if (deployment.kind === 'session') return deployment.session
  if (deployment.kind === 'client') {
    const { connect } = await importClient()
    const session = await connect(deployment.servers, deployment.options)
    addOpenSession(session)
    const { dataId: id } = session.scope.core as ClientCore
    connected.publish({ session, data: { place: deployment.servers, id } })
    return session
  }
  const { kind, options, auth } = deployment
  // The branches look equal, but each selects another overload of `join`.
  const session = await (kind === 'thread' ? join(options) : join(options))
  try {
    for (const one of [auth ?? []].flat())
      await (typeof one === 'string'
        ? session.addAuth('digest', one)
        : session.addAuth(one.scheme, one.auth))
  } catch (error) {
    await session.close()
    throw error
  }
  return session
}

function nameOf(deployment: Deployment): string {
  if (deployment.kind === 'client') return deployment.servers
  return deployment.kind === 'replica' ? deployment.options.dir : ''
}

/** Logs only the names of variables, because their values may be secrets. */
function logDeployment(
  deployment: Deployment,
  values: Readonly<Record<string, string | undefined>>,
): void {
  const names = Object.keys(values).filter((name) => name.startsWith('VIVARIUM_') && values[name])
  log.debug('opens %s (variables: %s)', roleOf(deployment), names.join(', ') || 'none')
}

function roleOf(deployment: Deployment): string {
  if (deployment.kind === 'session') return 'with a session of the program'
  if (deployment.kind === 'client') return 'as a client'
  if (deployment.kind === 'thread') return 'with the replica of another thread'
  const { discover, peers } = deployment.options
  if (discover !== undefined) return 'as a replica that discovers the other instances'
  return peers === undefined ? 'as a replica in a directory' : 'as one of the listed replicas'
}
