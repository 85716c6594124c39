/**
 * Completes the configuration of `vivarium serve` from the variables of `open`. Flags and a zoo.cfg
 * take precedence, as the options of `open` do. The variables that configure a client have no
 * effect, because an application and its server often share one environment file.
 */
import { replicaOptionsOf } from '../../open/open-options.js'
import { Variables } from '../../open/variables.js'
import type { JoinOptions } from '../../app/join/join-options.js'
import type { ServePlan } from './serve-plan.js'
import { memberTls } from './tls-flags.js'
import type { TlsFlags } from './tls-flags.js'

type Values = Readonly<Record<string, string | undefined>>

export function archiveOptionsIn(values: Values): Pick<JoinOptions, 'archive'> {
  const variables = new Variables(values)
  return { archive: variables.archive() }
}

/** @throws TypeError (`BAD_ARGUMENTS`) if a variable is invalid, or contradicts another setting. */
export function withVariables(plan: ServePlan, flags: TlsFlags, variables: Variables): ServePlan {
  const { gateway, secureGateway } = plan
  // Like the `--tls-…` flags, VIVARIUM_TLS applies to members and clients.
  const hasTls = (gateway.tls ?? secureGateway ?? plan.join.tls) !== undefined
  const join = replicaOptionsOf(plan.join, variables)
  if (!hasTls) return { ...plan, join, gateway: { ...gateway, tls: join.tls } }
  const hasMembersFromVariables =
    plan.join.peers === undefined && (join.peers ?? join.discover) !== undefined
  const tls = hasMembersFromVariables ? (memberTls(flags) ?? join.tls) : join.tls
  return { ...plan, join: { ...join, tls } }
}
