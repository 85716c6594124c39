/** Explains the error codes of ZooKeeper's protocol, in which a refusal has no text. */
import { MEANING, REFUSALS } from '../app/api/outcome.js'
import { WIRE_ERROR, errorName } from '../shell/jute/opcodes.js'
import type { WireErrorName } from '../shell/jute/opcodes.js'

const SERVER_FAULT = 'the server has had an internal error, and its log may name the cause'
const TOO_SLOW = 'the server has not finished the request in time, and it may still take effect'

const MEANINGS: Readonly<Record<Exclude<WireErrorName, 'OK'>, string>> = {
  ...MEANING,
  BAD_ARGUMENTS: `an argument is invalid or too large, or the znode is protected: ${MEANING.BAD_ARGUMENTS}`,
  SYSTEM_ERROR: SERVER_FAULT,
  DATA_INCONSISTENCY: SERVER_FAULT,
  API_ERROR: SERVER_FAULT,
  INVALID_CALLBACK: SERVER_FAULT,
  CONNECTION_LOSS: 'the server has lost its leader, and the request may still take effect',
  MARSHALLING_ERROR: 'the server cannot read the request',
  UNIMPLEMENTED: 'the server does not have this feature, or has it turned off',
  OPERATION_TIMEOUT: TOO_SLOW,
  REQUEST_TIMEOUT: TOO_SLOW,
  UNKNOWN_SESSION: 'the server does not know the session',
  AUTH_FAILED: 'the server has refused the credentials',
  SESSION_MOVED: 'the session has moved to another server',
  NOT_READ_ONLY: 'the server has no leader, and serves only reads',
  EPHEMERAL_ON_LOCAL_SESSION: 'the server has local sessions, which cannot own an ephemeral',
  NO_WATCHER: 'there is no such watch',
  SESSION_CLOSED_REQUIRE_SASL_AUTH: 'the server serves only clients that have authenticated',
  THROTTLED_OP: 'the server is overloaded, and has dropped the request',
  NEW_CONFIG_NO_QUORUM: REFUSALS.NEW_CONFIG_NO_QUORUM,
  RECONFIG_IN_PROGRESS: REFUSALS.RECONFIG_IN_PROGRESS,
  RECONFIG_DISABLED: `${REFUSALS.RECONFIG_DISABLED}, or the members are instances, which choose their voters. Apache ZooKeeper needs reconfigEnabled=true`,
}

/** The codes that mean something else for a change of the members. */
const OF_RECONFIG: Readonly<Partial<Record<WireErrorName, string>>> = {
  ...REFUSALS,
  RECONFIG_DISABLED: MEANINGS.RECONFIG_DISABLED,
  NO_AUTH:
    'no permission to write /zookeeper/config: set VIVARIUM_AUTH, or use the --dir of a member',
}

/** The ends of the messages in which a client reports only a code. */
const BARE = /\((-\d+)\)$|has answered with ([A-Z_]+)$/

/** Adds the meaning to a message that ends with a code. Returns any other message unchanged. */
export function explained(message: string): string {
  const [, errno, name] = BARE.exec(message) ?? []
  const code = errno === undefined ? name : errorName(Number(errno))
  if (!isRefusal(code)) return message
  const special = message.startsWith('reconfig:') ? OF_RECONFIG[code] : undefined
  return `${message}: ${special ?? MEANINGS[code]}`
}

function isRefusal(code: string | undefined): code is keyof typeof MEANINGS {
  return code !== undefined && code !== 'OK' && code in WIRE_ERROR
}
