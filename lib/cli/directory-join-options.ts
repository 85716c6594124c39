/**
 * Computes the options of `join` with which a command (`--dir`) joins the ensemble of a running
 * service. The topology comes from the status of the service's replicas. The user must supply the
 * secret and the certificates, because those give access to more than this directory.
 *
 * There are three kinds of ensemble: processes that share one directory (`shared`), members that
 * are configured with `id` and `peers` (`listed`), and identical instances that discover each other
 * (`instance`).
 */
import type { ListedVoter } from '../core/protocol/voter-list.js'
import type { JoinOptions } from '../app/join/join-options.js'
import type { LiveStatus } from '../app/tools/live-state.js'
import { Variables } from '../open/variables.js'
import { flagValue } from './command.js'
import type { Flags } from './command.js'
import { readSecret } from './serve/config-files.js'
import { EXIT, Failure, usageFailure } from './failure.js'
import { memberTls } from './serve/tls-flags.js'

/**
 * @param size The number of voters of a shared directory; `undefined` for the other kinds.
 * @param statuses The statuses of the replicas that run in the directory.
 * @param voters The voters in `/zookeeper/config`. The service's option `peers` may be out of date.
 * @throws Failure if a secret or a certificate is missing, or if the members accept no further
 *   process.
 */
export function joinOptionsFor(
  dir: string,
  size: number | undefined,
  statuses: readonly LiveStatus[],
  voters: readonly ListedVoter[],
  flags: Flags,
): Omit<JoinOptions, 'dir'> {
  const { ensemble, access } = statuses[0] ?? {}
  // The members tell whether they have a secret, unless they are stopped.
  const variables = new Variables(access?.hasSecret === false ? {} : process.env)
  const secret = readSecret(flagValue(flags, 'secret-file')) ?? variables.secret()
  const acceptSecret =
    readSecret(flagValue(flags, 'accept-secret-file')) ??
    variables.acceptSecret(secret !== undefined)
  if (access?.hasSecret === true && secret === undefined) {
    throw usageFailure(
      `the members in ${dir} have a secret: set VIVARIUM_SECRET, or pass --secret-file`,
    )
  }
  if (access?.hasSecret === false && secret !== undefined) {
    const message = `the members in ${dir} have no secret: leave out --secret-file`
    throw new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
  }
  if (secret === undefined && acceptSecret !== undefined)
    throw usageFailure('--accept-secret-file needs --secret-file')
  if (size !== undefined) return { size, observer: true, secret, acceptSecret }
  if (ensemble === undefined || ensemble.kind === 'shared' || access === undefined) {
    const message = `no replica in ${dir} has told this command how to join its ensemble`
    throw new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
  }
  const { listen } = ensemble
  const [cert, key, ca] = ['tls-cert', 'tls-key', 'tls-ca'].map((name) => flagValue(flags, name))
  const tls =
    memberTls({ 'tls-cert': cert, 'tls-key': key, 'tls-ca': ca }) ??
    (access.hasTls ? new Variables(process.env).memberTls() : undefined)
  const isTcp = listen.startsWith('tcp:')
  if (isTcp && access.hasTls && tls === undefined) {
    throw usageFailure(
      `the members in ${dir} use TLS: give this machine’s files with VIVARIUM_TLS, or with --tls-cert, --tls-key and --tls-ca`,
    )
  }
  if (ensemble.kind === 'instance') {
    const { address, commonHost, service: name } = ensemble
    // The certificates are checked against the name in `discover`.
    const isNamed = access.hasTls && commonHost !== undefined
    const discover = isNamed ? `${commonHost}${address.slice(address.lastIndexOf(':'))}` : address
    return {
      discover,
      listen,
      advertise: address,
      name,
      founders: 0,
      secret,
      acceptSecret,
      tls,
      insecure: access.isInsecure,
    }
  }
  const { id } = ensemble
  const peers = Object.fromEntries(ensemble.peers)
  // An address in `peers` takes precedence, because that option is how a user corrects a wrong
  // address in the stored list.
  for (const voter of voters) if (voter.address !== '') peers[voter.id] ??= voter.address
  const member = { id, listen, peers, observer: !(id in peers) }
  return { ...member, secret, acceptSecret, tls, insecure: access.isInsecure }
}
