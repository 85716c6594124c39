/** Names each line of a zoo.cfg, or of its dynamic configuration file, that has no effect. */
import type { Property } from './properties.js'
import { isSecurityKey } from './security-settings.js'
import { quoted } from './settings.js'
import type { Settings } from './settings.js'

/** What decides whether a supported key has an effect. */
export interface Circumstances {
  readonly settings: Settings
  /** The number of `server.N` lines. */
  readonly servers: number
  /** The names of the flags on the command line. */
  readonly flags: ReadonlySet<string>
}

const SHOWN_MAX = 100

/** The keys that zoo-cfg.ts applies, besides those of security-settings.ts. */
const SUPPORTED: readonly string[] = [
  'dataDir',
  'clientPort',
  'clientPortAddress',
  'tickTime',
  'minSessionTimeout',
  'maxSessionTimeout',
  'maxClientCnxns',
  'jute.maxbuffer',
  'znode.container.checkIntervalMs',
  '4lw.commands.whitelist',
  'DigestAuthenticationProvider.superDigest',
  'enforceQuota',
  'readonlymode.enabled',
  'quorumListenOnAllIPs',
  'dynamicConfigFile',
  'peerType',
  'reconfigEnabled',
  'vivarium.electionTimeout',
  'vivarium.loginFile',
  'vivarium.secretFile',
]

/** The reasons for some of the keys that never have an effect. */
const NEVER: readonly (readonly [RegExp, string])[] = [
  [
    /^(init|sync)Limit$/,
    'vivarium.electionTimeout (ms) or --election-timeout sets when a silent member counts as failed',
  ],
  [/^electionAlg$/, 'there is only one kind of election'],
  [/^standaloneEnabled$/, 'a single server is an ensemble of one'],
  [/^version$/, 'the version of the members is that of /zookeeper/config'],
  [/^dataLogDir$/, 'the log is part of the database in dataDir'],
  [/^admin\.enableServer$/, 'the HTTP server is started by --admin-port'],
  [/^skipACL$/, 'access control lists always hold'],
  [/^superUser$/, 'the superuser is set by DigestAuthenticationProvider.superDigest'],
  [/^(sslQuorumReloadCertFiles|client\.certReload)$/i, 'changed files are always read'],
  [/^ssl\.(quorum\.)?protocol$/i, 'TLS 1.2 and 1.3 are used'],
  [/^ssl\.(quorum\.)?handshakeDetectionTimeoutMillis$/i, 'that time is fixed'],
  [/^ssl\.hostnameVerification$/i, 'a server does not check the host names of its clients'],
  [/^ssl\.(quorum\.)?trustStore\.password(Path)?$/, 'certificates in a PEM file have no password'],
]

/** The keys that a flag overrides. `--tls-cert` with `--tls-key` is in `whyStoreIsUnused`. */
const OVERRIDDEN: readonly (readonly [RegExp, flag: string])[] = [
  [/^clientPort$/, 'client-port'],
  [/^(clientPort|secureClientPort)Address$/, 'client-address'],
  [/^maxClientCnxns$/, 'max-client-connections'],
  [/^(min|max)SessionTimeout$/, 'session-timeout'],
  [/^4lw\.commands\.whitelist$/, 'four-letter-words'],
  [/^DigestAuthenticationProvider\.superDigest$/, 'super-digest'],
  [/^(enforce\.auth\.schemes|sessionRequireClientSASLAuth)$/, 'require-auth'],
  [/^vivarium\.electionTimeout$/, 'election-timeout'],
  [/^vivarium\.loginFile$/, 'login-file'],
  [/^vivarium\.secretFile$/, 'secret-file'],
  [/^ssl\.(quorum\.)?trustStore\./, 'tls-ca'],
  [/^ssl\.clientAuth$/, 'tls-client-auth'],
]

/** Returns the warnings in the order of the file. An ignored key is named once. */
export function ignoredLinesIn(
  properties: readonly Property[],
  circumstances: Circumstances,
): string[] {
  const lastLines = new Map(properties.map((each) => [identityOf(each), each.line]))
  const named = new Set<string>()
  const warnings = properties.flatMap((property) => {
    const { key, line } = property
    if (named.has(key)) return []
    const warning = warningOf(property, circumstances)
    if (warning !== undefined) named.add(key)
    const last = lastLines.get(identityOf(property))
    if (warning !== undefined || last === line) return warning ?? []
    return `line ${line}: ${key} is ignored: line ${last} sets it again`
  })
  const rest = warnings.length - SHOWN_MAX
  return rest <= 0 ? warnings : [...warnings.slice(0, SHOWN_MAX), `${rest} more keys are ignored`]
}

/** `server.01` and `server.1` describe the same member. */
function identityOf({ key }: Property): string {
  return key.replace(/^server\.0+/, 'server.')
}

function warningOf(property: Property, circumstances: Circumstances): string | undefined {
  const { key, line } = property
  const ignored = `line ${line}: ${key} is ignored`
  const never = NEVER.find(([keys]) => keys.test(key))
  if (never !== undefined) return `${ignored}: ${never[1]}`
  // zoo-cfg.ts accepts these only if they describe a plain majority.
  if (/^(group|weight)\./.test(key)) return undefined
  if (key.startsWith('server.')) {
    if (circumstances.servers > 1) return undefined
    return `${ignored}, except for its port for clients: a single server runs alone`
  }
  if (SUPPORTED.includes(key) || isSecurityKey(key)) {
    // A line that turns something off asks for no effect.
    const isOff = /^(false)?$/i.test(circumstances.settings.text(key) ?? '')
    const why = isOff ? undefined : whyUnused(key, circumstances)
    return why === undefined ? undefined : `${ignored}: ${why}`
  }
  const meant = SUPPORTED.find((each) => each.toLowerCase() === key.toLowerCase())
  if (meant === undefined) return ignored
  return `${quoted(property)} is ignored: the correct spelling is ${meant}`
}

/** Returns why a supported key has no effect in this configuration, if it has none. */
function whyUnused(key: string, circumstances: Circumstances): string | undefined {
  const { settings, servers, flags } = circumstances
  const [, flag] = OVERRIDDEN.find(([keys, each]) => keys.test(key) && flags.has(each)) ?? []
  if (flag !== undefined) return `--${flag} overrides it`
  if (key === 'quorumListenOnAllIPs' && servers <= 1) return 'there are no other server lines'
  if (key === 'sasl.serverconfig' && !flags.has('login-file'))
    return settings.text('vivarium.loginFile') ? undefined : 'vivarium.loginFile is not set'
  if (key.startsWith('enforce.auth.') && settings.flag('sessionRequireClientSASLAuth'))
    return 'sessionRequireClientSASLAuth admits only sasl'
  if (key === 'enforce.auth.schemes' && !settings.flag('enforce.auth.enabled'))
    return 'enforce.auth.enabled is not true, so clients need not authenticate'
  return whyTlsIsOff(key, circumstances) ?? whyStoreIsUnused(key, circumstances)
}

function whyTlsIsOff(key: string, { settings, servers, flags }: Circumstances): string | undefined {
  const isForMembers = /^(ssl\.quorum\.|sslQuorum$|portUnification$)/.test(key)
  if (isForMembers && !settings.flag('sslQuorum') && !settings.flag('portUnification'))
    return 'sslQuorum is not set'
  if (isForMembers)
    return servers > 1 || flags.has('peers') ? undefined : 'this server has no peers'
  const hasPort = settings.text('secureClientPort') || settings.flag('client.portUnification')
  return key.startsWith('ssl.') && !hasPort ? 'secureClientPort is not set' : undefined
}

function whyStoreIsUnused(key: string, { settings, flags }: Circumstances): string | undefined {
  const [, prefix, store, part] = /^(ssl\.(?:quorum\.)?)(key|trust)Store\.(.*)$/.exec(key) ?? []
  if (prefix === undefined) return undefined
  // If the file's trust store counts, its password opens the key of the flag (tls-flags.ts).
  const isMerged =
    !flags.has('tls-ca') && settings.text(`${prefix}trustStore.location`) !== undefined
  const isKept = store === 'trust' || (isMerged && key.includes('.password'))
  const isReplaced = flags.has('tls-cert') && flags.has('tls-key') && !isKept
  if (isReplaced && settings.text(`${prefix}keyStore.location`) !== undefined)
    return '--tls-cert and --tls-key override it'
  if (part === 'password' && settings.text(`${key}Path`) !== undefined) return `${key}Path is set`
  const isOpen = settings.text(`${prefix}clientAuth`)?.toLowerCase() === 'none'
  const isUnused = store === 'trust' && isOpen && !flags.has('tls-client-auth')
  return isUnused ? `${prefix}clientAuth is none` : undefined
}
