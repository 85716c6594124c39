/**
 * Only compiled: the build fails if an options type and the set of names that its check uses can
 * disagree.
 */
import { checkOptions, checkRequestOptions } from '../../../lib/app/api/arguments.js'
import type { ClientTlsOptions } from '../../../lib/client/link/network.js'
import { without } from '../../../lib/core/base/option-set.js'
import type { OptionSet } from '../../../lib/core/base/option-set.js'
import { TIMEOUT_OPTIONS, checkTimeoutOptions } from '../../../lib/recipes/common/timeouts.js'
import type { TimeoutOptions } from '../../../lib/recipes/common/timeouts.js'
import type { TlsOptions } from '../../../lib/shell/tls/credentials.js'

interface WithColor extends TimeoutOptions {
  readonly color?: string | undefined
}

const WITH_COLOR: OptionSet<WithColor> = { ...TIMEOUT_OPTIONS, color: true }

export function matchingSetsCompile(larger: WithColor, smaller: TimeoutOptions): void {
  checkOptions(larger, WITH_COLOR)
  checkOptions(larger, { signal: true, timeout: true, color: true })
  checkOptions(smaller, without(WITH_COLOR, 'color'))
  checkTimeoutOptions(larger, WITH_COLOR)
  checkTimeoutOptions(smaller)
}

export function missingNamesDoNotCompile(options: WithColor): OptionSet<WithColor> {
  // @ts-expect-error The literal lacks `color`.
  checkOptions(options, { signal: true, timeout: true })
  // @ts-expect-error The set of another type lacks `color`.
  checkOptions(options, TIMEOUT_OPTIONS)
  // @ts-expect-error The derived set lacks `color`.
  checkOptions(options, without(WITH_COLOR, 'color'))
  // @ts-expect-error The given set lacks `color`.
  checkTimeoutOptions(options, TIMEOUT_OPTIONS)
  // @ts-expect-error The default set lacks `color`.
  checkTimeoutOptions(options)
  // @ts-expect-error This check knows only `signal`.
  checkRequestOptions(options)
  // @ts-expect-error The declaration lacks `color`.
  return { ...TIMEOUT_OPTIONS }
}

export function extraNamesDoNotCompile(options: TimeoutOptions): OptionSet<TimeoutOptions> {
  // @ts-expect-error The literal has `color`.
  checkOptions(options, { signal: true, timeout: true, color: true })
  // @ts-expect-error The set of another type has `color`.
  checkOptions(options, WITH_COLOR)
  // @ts-expect-error The given set has `color`.
  checkTimeoutOptions(options, WITH_COLOR)
  // @ts-expect-error The set has no such name to leave out.
  without(TIMEOUT_OPTIONS, 'color')
  // @ts-expect-error The spread adds `color`.
  return { ...WITH_COLOR }
}

/**
 * `checkClientTls` uses the set of `TlsOptions`, and its layer cannot import the type of the
 * client.
 */
export function clientTlsHasTheSameNames(set: OptionSet<TlsOptions>): OptionSet<ClientTlsOptions> {
  return without(set, 'allowPlain')
}
