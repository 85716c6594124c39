/**
 * `vivarium serve`: runs a standalone server in the foreground until SIGINT or SIGTERM. It consists
 * of a replica, a gateway (which serves ZooKeeper's clients) and optionally an admin HTTP server.
 * serve-plan.ts computes their options.
 *
 * The gateway opens as soon as the replica has read its files, so that it answers ZooKeeper's
 * four-letter words even without a leader. Once clients can be served, one line is printed on
 * standard output.
 */
import type { Gateway } from '../../gateway/gateway.js'
import { checkOptions } from '../../gateway/options.js'
import type { CheckedOptions, GatewayOptions } from '../../gateway/options.js'
import { codeOf } from '../../core/base/kind.js'
import { joinWith } from '../../app/join/join.js'
import type { OpenReplica } from '../../app/join/replica-handle.js'
import type { Session } from '../../app/session/session.js'
import { checkVariableNames } from '../../open/unknown-variables.js'
import { Variables } from '../../open/variables.js'
import type { AdminServer } from './admin-server.js'
import { flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { Interruption } from '../interruption.js'
import { EXIT, Failure, failureOf, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { bracketed, planFromFlags, planFromZooCfg } from './serve-plan.js'
import type { ServeFlags, ServePlan } from './serve-plan.js'
import { withVariables } from './environment.js'
import { checkPorts } from './port-check.js'
import { noteWhileWaiting } from './waiting-notes.js'
import { parseDuration } from '../times.js'
import { checkNoZooKeeperFiles } from '../zookeeper-files.js'

/**
 * The longest wait at shutdown for this command's own session to close. Without a quorum the close
 * cannot finish. Giving up early is harmless, because the session owns no znodes.
 */
const CLOSE_MS_MAX = 200

export async function serve(
  parsedFlags: Flags,
  [file]: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const flags = parsedFlags as ServeFlags
  checkVariableNames(process.env)
  const variables = new Variables(process.env)
  const dir = flags.dir ?? variables.dir()
  if ((file ?? dir) === undefined)
    throw usageFailure('serve needs a directory for its data: pass --dir, or set VIVARIUM_DIR')
  const given =
    file === undefined ? planFromFlags({ ...flags, dir: dir! }) : planFromZooCfg(file, flags, dir)
  const plan = withVariables(given, flags, variables)
  checkNoZooKeeperFiles(plan.join.dir)
  // The options of the gateway are checked before anything is created or opened.
  const gateways = [plan.gateway, plan.secureGateway].map((each) => each && checkGateway(each))
  const text = flagValue(parsedFlags, 'timeout')
  const timeoutMs = text === undefined ? undefined : parseDuration('--timeout', text)
  for (const note of plan.notes) output.note(note)
  const interruption = new Interruption()
  try {
    // A single voter founds an ensemble as soon as it opens a new directory. If the command failed
    // after that, a later start as one of several members would find itself the only voter.
    await checkPorts([...gateways, plan.admin].filter((each) => each !== undefined))
    return await run(plan, output, interruption, timeoutMs)
  } catch (error) {
    // An interruption makes a waiting `join` reject. The command then ends without an error.
    if (interruption.signal.aborted) return EXIT.ok
    throw withHint(variables.explain(error))
  } finally {
    interruption.stop()
  }
}

/** Checks the options of a gateway. The messages about logins name the flags of the command. */
function checkGateway(options: GatewayOptions): CheckedOptions {
  const scheme = options.requiredAuth?.find((each) => each === 'digest' || each === 'sasl')
  if (scheme !== undefined && options.saslUsers === undefined)
    throw usageFailure(`--require-auth ${scheme} needs --login-file with the users and passwords`)
  try {
    return checkOptions(options)
  } catch (error) {
    if (codeOf(error) !== 'INSECURE') throw error
    const message = `other machines can reach the client port at ${options.host}, and clients need no login: pass --require-auth digest with a --login-file, require client certificates (--tls-ca), or allow it with --insecure`
    throw new Failure(EXIT.refused, 'INSECURE', message, error)
  }
}

async function run(
  plan: ServePlan,
  output: Output,
  interruption: Interruption,
  timeoutMs: number | undefined,
): Promise<ExitCode> {
  // The import is awaited later, so the gateway's module loads while the replica reads its files.
  const loading = import('../../gateway/index.js')
  // With `readWithoutLeader`, `join` resolves when the files are read. The gateway is then open
  // while the replica waits for the other members.
  const options = {
    ...plan.join,
    readWithoutLeader: true,
    signal: interruption.signal,
  }
  const session = await joinWith(options, plan.internals)
  const replica = session.replica as OpenReplica
  try {
    const { serve: open } = await loading
    const gateway = await open(session.replica, plan.gateway)
    let secure: Gateway | undefined
    try {
      if (plan.secureGateway !== undefined) {
        secure = await open(session.replica, plan.secureGateway)
        output.note(`clients with TLS connect to ${bracketed(secure.address)}:${secure.port}`)
      }
      const adminServer = await startAdminServer(session, plan, output)
      try {
        await Promise.race([
          serveUntilInterrupted(session, gateway.port, plan, output, interruption),
          startupTimeout(session, timeoutMs),
        ])
      } finally {
        adminServer?.close()
      }
    } finally {
      replica.beginDrain()
      await Promise.all([gateway.close(), secure?.close()])
    }
  } finally {
    await session.close({ timeout: CLOSE_MS_MAX })
  }
  return EXIT.ok
}

async function startAdminServer(
  session: Session,
  { admin }: ServePlan,
  output: Output,
): Promise<AdminServer | undefined> {
  if (admin === undefined) return undefined
  const { openAdmin } = await import('./admin-server.js')
  const server = await openAdmin(session, admin)
  const url = `http://${bracketed(admin.host)}:${server.port}`
  const hint = admin.token === undefined ? ' (`vivarium console` prints its token)' : ''
  output.note(`health, metrics and the console on ${url}${hint}`)
  return server
}

/**
 * Prints one line once the replica serves clients, and notes on outages and on each disk error
 * that it retries. Resolves when the command is interrupted. Rejects when the replica fails.
 */
function serveUntilInterrupted(
  session: Session,
  port: number,
  plan: ServePlan,
  output: Output,
  interruption: Interruption,
): Promise<void> {
  const { replica } = session
  let hasPrinted = false
  const endNotes = noteWhileWaiting(replica, () => hasPrinted, output)
  replica.on('retry', ({ error, delayMs }) => {
    output.note(`${error.message} (this process tries again by itself in ${delayMs} ms)`)
  })
  return new Promise<void>((resolve, reject) => {
    const check = (current: Session): void => {
      // `connected` means that the txn that opened this session was applied here, and so were all
      // earlier txns.
      if (current.state !== 'connected' || hasPrinted) return
      hasPrinted = true
      printReady(session, port, plan, output)
    }
    const fail = (cause: unknown): void => reject(replica.status().error ?? cause)
    // Only an open session learns that the replica has failed. So when the session expires, its
    // successor is monitored instead.
    const follow = (current: Session): void => {
      current.on('state', () => check(current))
      current.nextSession().then(follow, fail)
      check(current)
    }
    void interruption.interrupted().then(resolve)
    follow(session)
  }).finally(endNotes)
}

/** Rejects if the session is not opened in time. Never resolves. */
function startupTimeout(session: Session, timeoutMs: number | undefined): Promise<never> {
  return new Promise((_resolve, reject) => {
    if (timeoutMs === undefined || session.state === 'connected') return
    const timer = setTimeout(() => {
      const message = `has waited ${timeoutMs} ms for ${session.replica.status().waitingFor ?? 'the others'}`
      reject(new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message))
    }, timeoutMs).unref()
    session.on('state', () => session.state === 'connected' && clearTimeout(timer))
  })
}

function printReady(
  { replica }: Session,
  port: number,
  { gateway }: ServePlan,
  output: Output,
): void {
  const { id, role, voters } = replica.status()
  const { host = '127.0.0.1' } = gateway
  const ms = Math.round(performance.now())
  const of = voters.length
  output.result(
    { serving: true, id, role, size: of, host, port, pid: process.pid, startMs: ms },
    () => {
      const where = `${bracketed(host)}:${port}`
      const who = role === 'observing' ? `${id}, beside ${of} voters,` : `${id} of ${of}`
      return `vivarium: replica ${who} serves clients on ${where}, ${role}, ${ms} ms after its start\n`
    },
  )
}

const HINTS: ReadonlyMap<string, string> = new Map([
  [
    'INSECURE',
    'give certificates (--tls-cert), a secret (--secret-file, or vivarium.secretFile in zoo.cfg), or --insecure',
  ],
  ['EADDRINUSE', 'give another --client-port or --admin-port; with 0 the system chooses'],
])

/**
 * Adds advice to an error. The messages of the library are for programmers, and users of the
 * command need other advice.
 */
function withHint(error: unknown): unknown {
  const { exitCode, code, message } = failureOf(error)
  const hint = HINTS.get(code)
  if (hint === undefined) return error
  return new Failure(exitCode, code, `${message}; ${hint}`, error)
}
