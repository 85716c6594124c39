/**
 * Opens the session for the commands that use the library's recipes (queues, stores and so on).
 * With `--dir`, this process joins the ensemble as a non-voting replica. With `--connect`, it is a
 * client of a server.
 */
import { randomBytes } from 'node:crypto'
import { digestIdentity } from '../../app/api/auth.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { LINK_CLOCK } from '../../client/link/network.js'
import { openClient, sessionTimeoutMs } from '../../client/session/client.js'
import { Random } from '../../core/base/random.js'
import { abortable } from '../../recipes/common/requests.js'
import { flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { EXIT, Failure } from '../failure.js'
import { Interruption } from '../interruption.js'
import { REPLY_TIMEOUT_MS, DIRECTORY_TIMEOUT_MS, waitOptionsOf } from '../timeouts.js'
import type { WaitOptions } from '../timeouts.js'
import { openRoute, routeOf } from './remote.js'

const UNFINISHED = 'An action that had begun may be done in part'

/**
 * Opens a session, runs `work`, and closes the session. `--timeout` limits the duration of an
 * outage and not that of the work, because processing a long queue can take long.
 *
 * @param work Its signal is aborted by an outage that exceeds `--timeout`, by SIGINT and by
 *   SIGTERM.
 */
export async function withSession(
  flags: Flags,
  work: (session: Coordinator, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const dir = flagValue(flags, 'dir')
  const wait = waitOptionsOf(flags, dir === undefined ? REPLY_TIMEOUT_MS : DIRECTORY_TIMEOUT_MS)
  const session = await (dir === undefined ? connect(flags, wait) : joinAsSuperuser(dir, flags))
  const [ended, interruption] = [new AbortController(), new Interruption()]
  void interruption.interrupted().then(() => {
    ended.abort(
      new Failure(EXIT.interrupted, 'INTERRUPTED', `a signal has ended the command. ${UNFINISHED}`),
    )
  })
  let timer: NodeJS.Timeout | undefined
  session.on('state', (state) => {
    if (state === 'connected') {
      clearTimeout(timer)
      timer = undefined
    }
    if (state !== 'suspended' && state !== 'expired') return
    const message = `the ensemble has not answered for ${wait.timeout} ms (--timeout). ${UNFINISHED}`
    timer ??= setTimeout(
      () => ended.abort(new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)),
      wait.timeout,
    )
  })
  try {
    await abortable(work(session, ended.signal), ended.signal)
  } finally {
    interruption.stop()
    await session.close({ timeout: session.state === 'connected' ? wait.timeout : 0 })
    clearTimeout(timer)
  }
}

/**
 * Joins the directory's ensemble and authenticates as the superuser, because access to the
 * directory gives access to all data anyway.
 */
async function joinAsSuperuser(dir: string, flags: Flags): Promise<Coordinator> {
  const { joinWithoutVote } = await import('./directory-session.js')
  const password = randomBytes(16).toString('hex')
  const superDigest = digestIdentity('super', password).id
  const session = await joinWithoutVote(dir, flags, { superDigest, resume: true })
  await session.addAuth('digest', `super:${password}`)
  return session
}

async function connect(flags: Flags, wait: WaitOptions): Promise<Coordinator> {
  const route = await routeOf(flags)
  // The library's client would retry forever. So probe first with a session that fails at once for
  // a wrong address, credential or chroot.
  const probe = await openRoute(wait, route)
  try {
    if (route.chroot !== '') await probe.stat('/')
  } finally {
    await probe.close()
  }
  const settings = {
    ...route,
    credentials: route.credentials ?? [],
    clock: LINK_CLOCK,
    random: new Random(process.pid),
    sessionTimeoutMs: sessionTimeoutMs('sessionTimeout', undefined),
  }
  const signal = AbortSignal.timeout(wait.timeout)
  return openClient(settings, { prefix: route.chroot, resumes: true, signal }).catch(
    (error: unknown) => {
      const message = `no server has opened a session within ${wait.timeout} ms, so nothing was changed`
      throw signal.aborted ? new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message) : error
    },
  )
}
