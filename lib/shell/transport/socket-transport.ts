/**
 * Links over Unix sockets and TCP. This class has the parts that do not belong to a single peer:
 * the listener, the accepted sockets that are still in their handshake, the count of refusals, and
 * the shutdown.
 */
import type { Socket } from 'node:net'
import { Log } from '../logging/log.js'
import { assert, unreachable } from '../../core/base/assert.js'
import { FRAME_BYTES_MAX, LINK_QUEUE_BYTES_MAX } from '../../core/base/limits.js'
import type { Member } from '../../core/protocol/member.js'
import { Acceptor } from '../tls/acceptor.js'
import { Credentials, type CheckedTls } from '../tls/credentials.js'
import type { Encryption } from '../tls/encrypt.js'
import { SECRET_ADVICE } from '../tls/shared-key.js'
import { HAS_SHARED_KEYS } from '../platform/system.js'
import { handledElsewhere } from '../logging/ignored-errors.js'
import { addressIn, formatAddress, parseAddress, type Address } from './address.js'
import { Guests } from './guests.js'
import { HandshakeError, decodeHandshake, isSealed, readAddress, type Hello } from './handshake.js'
import { Inbound, type InboundEvents } from './inbound.js'
import { listen, type Listener } from './ipc.js'
import { Pairing, type PairingContext } from './pairing.js'
import { TransportError, realPathsIn } from './transport-error.js'
import type { ProbeResult, Refusal, Transport, TransportEvents } from './transport.js'
import { isQuestion, probe, readQuestion, type ProbeAttempt } from './probe.js'

const log = new Log('transport')

/**
 * The maximum number of accepted sockets in their handshake. If there is one more, the oldest is
 * closed.
 */
export const UNPROVEN_SOCKETS_MAX = 64
const HANDSHAKE_TIMEOUT_MS = 5000

export interface SocketTransportOptions {
  /**
   * Returns the identity of this replica. Called at each handshake, because the identity changes
   * when a replica joins a cluster. Only the id is constant.
   */
  readonly identity: () => Member
  /** `unix:/path` or `tcp://host:port`. The directory of a Unix socket must exist. */
  readonly listen: string
  /** Members of this group may connect to a Unix socket. Default: only its owner. */
  readonly group?: number | undefined
  /** The addresses of the peers by replica id. This replica's own id is ignored. */
  readonly peers: ReadonlyMap<number, string>
  /**
   * A password that both sides of every link must prove to know. It encrypts the links over TCP
   * that have no certificates. None if it is absent or empty.
   */
  readonly secret?: Uint8Array | undefined
  /** Further secrets that a peer may have. A link may use any of them. */
  readonly otherSecrets?: readonly Uint8Array[] | undefined
  /**
   * Encrypts all links over TCP, and both sides must show certificates for their hosts. Needs `ca`.
   */
  readonly tls?: CheckedTls | undefined
  /** If set, all members show certificates for this name instead of their own hosts. */
  readonly commonHost?: string | undefined
  /** Allows TCP without a secret or TLS. */
  readonly insecure?: boolean | undefined
  /**
   * The host's policy. Called when the peer has proved its identity. Returns a reason to refuse the
   * peer; `undefined` to accept it.
   */
  readonly accept: (peer: Member) => string | undefined
  /**
   * The host's policy for members that are not in `peers`. Returns the address at which to dial
   * such a member back; `undefined` to refuse it. Default: all are refused.
   *
   * `member` is not authenticated yet. With a secret, it was at least written by a process that
   * knows the secret. Without a secret, TLS or `insecure`, only Unix sockets are dialled back.
   * Derive the socket path from the replica id then, because `member.address` may be forged.
   */
  readonly guests?: ((member: Member) => string | undefined) | undefined
  readonly frameBytesMax?: number | undefined
  readonly queueBytesMax?: number | undefined
  /** The maximum time in ms from accepting or dialing to the end of the handshake. */
  readonly handshakeTimeoutMs?: number | undefined
}

export class SocketTransport implements Transport {
  readonly #options: SocketTransportOptions
  readonly #address: Address
  readonly #peers: ReadonlyMap<number, Address>
  readonly #ownId: number
  readonly #credentials: Credentials | undefined
  #acceptor: Acceptor | undefined
  readonly #pairings = new Map<number, Pairing>()
  readonly #provedHosts = new Set<string>()
  #guests: Guests | undefined
  #context: PairingContext | undefined
  /**
   * The accepted sockets that are still in their handshake, oldest first. A socket is removed when
   * its link is up.
   */
  readonly #unproven = new Set<Inbound>()
  readonly #probes = new Set<Socket>()
  /** The secret of the last answer to a probe, by address. Only `otherSecrets` are recorded. */
  readonly #answeredSecrets = new Map<string, Uint8Array>()
  /** All sockets that are not closed yet. */
  readonly #sockets = new Set<Socket>()
  #events: TransportEvents | undefined
  #listening: Promise<Listener> | undefined
  /**
   * Resolves when the listeners that `listenAgain` has replaced are closed. Each waits for the
   * sockets that it has accepted.
   */
  #formerListeners: Promise<unknown> | undefined
  #closing: Promise<void> | undefined
  #linkNumber = 0
  #refusals = 0

  /**
   * @throws TransportError `BAD_ADDRESS` or `PATH_TOO_LONG` if `listen` or the address of a peer is
   *   invalid.
   * @throws TransportError `INSECURE_LISTENER` if an address is one of TCP, and there is neither a
   *   secret, nor TLS, nor `insecure`.
   * @throws TransportError `NO_SHARED_KEYS` if this runtime cannot encrypt with the secret.
   */
  constructor(options: SocketTransportOptions) {
    this.#options = options
    this.#ownId = options.identity().replicaId
    this.#address = parseAddress(options.listen)
    const peers = [...options.peers].filter(([id]) => id !== this.#ownId)
    this.#peers = new Map(peers.map(([id, address]) => [id, parseAddress(address)]))
    checkSecurity([this.#address, ...this.#peers.values()], options)
    this.#credentials = options.tls && new Credentials(options.tls, options.commonHost)
    assert(
      this.#frameBytesMax + 4 <= this.#queueBytesMax,
      'the largest frame must fit in the send queue',
    )
  }

  setPeers(peers: ReadonlyMap<number, readonly string[]>): void {
    if (this.#closing !== undefined) return
    assert(this.#context !== undefined, 'start() must be called before setPeers()')
    const listed: Address[] = []
    for (const [id, texts] of peers) {
      const addresses = texts.flatMap((text) => addressIn(text) ?? [])
      listed.push(...addresses)
      const [first] = addresses
      if (id === this.#ownId || first === undefined) continue
      const pairing =
        this.#pairings.get(id) ??
        this.#guests?.release(id, texts) ??
        new Pairing(id, first, this.#context)
      this.#pairings.set(id, pairing)
      pairing.list(addresses)
    }
    this.#proveHosts(listed)
    for (const [id, pairing] of this.#pairings) {
      if (peers.has(id)) continue
      pairing.unlist({ proved: () => undefined, gone: () => this.#pairings.delete(id) })
    }
  }

  /**
   * If TLS is required, records the hosts of all members. A certificate for one of these hosts
   * admits a guest (an unlisted member) without a secret. The own host is included, because other
   * processes of this machine may join too.
   */
  #proveHosts(listed: readonly Address[]): void {
    if (!requiresCertificates(this.#options)) return
    this.#provedHosts.clear()
    const given = Array.from(this.#options.peers.values(), parseAddress)
    for (const address of [...given, ...listed]) {
      if (address.kind === 'tcp') this.#provedHosts.add(address.host)
    }
  }

  /** Tries each accepted secret and each encryption, while the other side hangs up. */
  async probe(text: string): Promise<ProbeResult> {
    const { address = '', incarnationKey, service } = this.#options.identity()
    const onSocket = (socket: Socket): void => {
      this.#track(socket)
      this.#probes.add(socket)
      socket.once('close', () => this.#probes.delete(socket))
    }
    let last: ProbeAttempt = { failure: 'this replica closes' }
    // The secret that worked last time comes first, so that the other side does not count a refusal
    // for each probe.
    const answered = this.#answeredSecrets.get(text)
    const secrets = answered ? new Set([answered, ...this.#secrets]) : this.#secrets
    this.#answeredSecrets.delete(text)
    for (const encryption of this.#encryptions) {
      for (const secret of secrets) {
        if (this.#closing !== undefined) return last
        const result = await probe(text, {
          asker: { address, incarnationKey },
          service,
          secret,
          encryption,
          onSocket,
        })
        if ('descriptor' in result && this.#options.otherSecrets?.includes(secret))
          this.#answeredSecrets.set(text, secret)
        if (result.isUnanswered !== true && result.isSecretRefused !== true) return result
        last = result
      }
      if (last.isSecretRefused === true) break
    }
    return last
  }

  get refusals(): number {
    return this.#refusals
  }

  async start(events: TransportEvents): Promise<void> {
    assert(this.#events === undefined, 'a transport must be started only once')
    this.#events = events
    if (this.#closing !== undefined) throw closedBeforeStart()
    const context = this.#contextFor(events)
    this.#context = context
    for (const [id, address] of this.#peers) {
      this.#pairings.set(id, new Pairing(id, address, context))
    }
    const { group, guests, insecure = false } = this.#options
    this.#proveHosts([])
    const provedHosts = this.#provedHosts
    const isNameProved =
      requiresCertificates(this.#options) && this.#options.commonHost !== undefined
    this.#guests = new Guests(
      { addressOf: guests, listen: this.#address, insecure, provedHosts, isNameProved },
      context,
    )
    if (this.#encryptions[0] !== undefined && this.#address.kind === 'tcp') {
      const secrets = this.#encryptions.includes('secret') ? this.#secrets : []
      this.#acceptor = new Acceptor(
        this.#credentials,
        {
          timeoutMs: this.#handshakeTimeoutMs,
          pendingMax: UNPROVEN_SOCKETS_MAX,
          explains: true,
          secrets,
        },
        {
          accepted: (socket) => this.#receive(socket),
          refused: (refusal, detail) => this.#refused(refusal, detail),
        },
      )
    }
    this.#listening = listen(this.#address, (socket) => this.#onSocket(socket), group)
    await this.#listening
    if (this.#closing !== undefined) throw closedBeforeStart()
    log.debug('replica %d listens on %s', this.#ownId, realPathsIn(this.#options.listen))
    for (const pairing of this.#pairings.values()) pairing.start()
  }

  async listenAgain(address: string): Promise<void> {
    if (this.#closing !== undefined) return
    const former = this.#listening?.catch(handledElsewhere)
    const replace = async (): Promise<Listener> => {
      const closing = (await former)?.close()
      this.#formerListeners = Promise.all([this.#formerListeners, closing]).then(() => undefined)
      return listen(parseAddress(address), (socket) => this.#onSocket(socket), this.#options.group)
    }
    this.#listening = replace()
    await this.#listening
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    // Yield first, so that no event fires during the call of `close`, and `#closing` is set for
    // `start` to see.
    await Promise.resolve()
    for (const pairing of this.#pairings.values()) pairing.close('this replica closes')
    this.#guests?.close('this replica closes')
    for (const socket of this.#probes) socket.destroy()
    // Unfinished handshakes end before the next `await`, because a HELLO during that wait could add
    // another guest.
    for (const inbound of this.#unproven) inbound.hangUp()
    const listener = await this.#listening?.catch(handledElsewhere)
    // The sockets of links are not closed here. They close after their last frames.
    this.#acceptor?.close()
    const sockets = [...this.#sockets].map((socket) => closed(socket))
    await Promise.all([listener?.close(), this.#formerListeners, ...sockets])
  }

  #contextFor(events: TransportEvents): PairingContext {
    const { identity, accept } = this.#options
    return {
      identity,
      accept,
      secret: this.#secret,
      otherSecrets: this.#options.otherSecrets ?? [],
      encryptions: this.#encryptions,
      frameBytesMax: this.#frameBytesMax,
      queueBytesMax: this.#queueBytesMax,
      handshakeTimeoutMs: this.#handshakeTimeoutMs,
      events,
      refused: (refusal, detail) => this.#refused(refusal, detail),
      nextLinkNumber: () => ++this.#linkNumber,
      onSocket: (outbound) => this.#track(outbound.socket),
    }
  }

  #pairingOf(member: Member): Pairing | undefined {
    return this.#pairings.get(member.replicaId) ?? this.#guests?.find(member)
  }

  #onSocket(socket: Socket): void {
    this.#track(socket)
    if (this.#closing !== undefined) return void socket.destroy()
    if (this.#acceptor === undefined) this.#receive(socket)
    else this.#acceptor.accept(socket)
  }

  /** Receives an accepted socket. If TLS is used, it is already encrypted. */
  #receive(socket: Socket): void {
    if (this.#closing !== undefined) return void socket.destroy()
    // At the limit, the oldest unfinished handshake is closed, because a real peer finishes
    // quickly. So idle sockets cannot lock peers out.
    const [oldest] = this.#unproven
    if (oldest !== undefined && this.#unproven.size >= UNPROVEN_SOCKETS_MAX) {
      oldest.refuse(
        'TOO_MANY_UNPROVEN',
        `more than ${UNPROVEN_SOCKETS_MAX} sockets are in their handshake`,
      )
    }
    const inbound = new Inbound(
      socket,
      this.#address.kind,
      this.#handshakeTimeoutMs,
      this.#inboundEvents,
    )
    this.#unproven.add(inbound)
    // `Inbound.hangUp` emits no `ended` event, so the entry is also removed when the socket closes.
    socket.once('close', () => this.#unproven.delete(inbound))
  }

  readonly #inboundEvents: InboundEvents = {
    handshake: (inbound, frame) => {
      try {
        this.#onHandshake(inbound, frame)
      } catch (error) {
        if (!(error instanceof HandshakeError)) throw error
        inbound.refuse(error.refusal, error.message)
      }
    },
    ended: (inbound, reason) => {
      this.#unproven.delete(inbound)
      if (inbound.hello === undefined) return
      this.#pairingOf(inbound.hello.member)?.onInboundEnded(inbound, reason)
    },
    refused: (refusal, detail) => this.#refused(refusal, detail),
  }

  #onHandshake(inbound: Inbound, frame: Uint8Array): void {
    if (inbound.hello === undefined && isQuestion(frame)) return this.#onProbe(inbound, frame)
    const message = decodeHandshake(frame, this.#options.identity())
    if (message.kind === 'hello') return this.#onHello(inbound, message)
    const { hello } = inbound
    if (hello === undefined)
      throw new HandshakeError('BAD_HANDSHAKE', 'the peer did not begin its handshake with HELLO')
    const pairing = this.#pairingOf(hello.member)
    assert(pairing !== undefined, 'the sender of an accepted HELLO must have a Pairing')
    switch (message.kind) {
      case 'answer':
        return pairing.onAnswer(inbound, hello, message)
      case 'welcome':
        pairing.onWelcome(inbound, hello)
        // The handshake is over, so the socket no longer counts towards `UNPROVEN_SOCKETS_MAX`.
        this.#unproven.delete(inbound)
        return
      default:
        return unreachable(message)
    }
  }

  #onProbe(inbound: Inbound, frame: Uint8Array): void {
    const { asker, answer } = readQuestion(frame, this.#secrets)
    inbound.checkCertificate(asker.address, this.#certified([readAddress(asker.address)]))
    // With a secret, a question in clear text is read only to report another release or secret.
    const isAllowed = !inbound.isClear || this.#secret.length === 0
    const descriptor = isAllowed ? this.#events?.probed?.(asker) : undefined
    this.#unproven.delete(inbound)
    if (descriptor === undefined) inbound.hangUp()
    else inbound.answer(answer(descriptor))
  }

  /** Returns the addresses for which a member at `addresses` must show a certificate. */
  #certified(addresses: readonly Address[]): readonly Address[] {
    const { commonHost: host } = this.#options
    return host === undefined ? addresses : [{ kind: 'tcp', host, port: 0 }]
  }

  #onHello(inbound: Inbound, hello: Hello): void {
    if (inbound.hello !== undefined)
      throw new HandshakeError('BAD_HANDSHAKE', 'the peer sent a second HELLO on one socket')
    const secret = this.#secretOf(hello)
    const { member } = hello
    if (member.replicaId === this.#ownId) {
      const detail = `it claims to be replica ${this.#ownId}, which is this one`
      throw new HandshakeError('UNKNOWN_PEER', detail)
    }
    const check = (addresses: readonly Address[]): void =>
      inbound.checkCertificate(member.replicaId, this.#certified(addresses))
    const known = this.#pairingOf(member)
    if (known !== undefined) check(known.addresses)
    const pairing = known ?? this.#guests?.admit(member, check, inbound.remoteHost)
    assert(pairing !== undefined, 'start() must be called before a socket is accepted')
    inbound.hello = hello
    inbound.secret = secret
    pairing.onHello(inbound, hello)
  }

  /**
   * Returns the secret with which the HELLO's HMAC was made. Throws if only one side has a secret,
   * or if it is another one. This comes before a guest is admitted, so that other processes cannot
   * make this replica dial an address or use memory.
   */
  #secretOf(hello: Hello): Uint8Array {
    const isSecured = this.#secret.length > 0
    if (hello.isSecured !== isSecured) {
      const who = isSecured ? 'the peer' : 'this replica'
      throw new HandshakeError('BAD_PROOF', `${who} has no secret and the other side has one`)
    }
    if (!isSecured || isSealed(hello, this.#secret)) return this.#secret
    const other = this.#options.otherSecrets?.find((form) => isSealed(hello, form))
    if (other !== undefined) return other
    const detail = `peer ${hello.member.replicaId} does not know the secret. ${SECRET_ADVICE}`
    throw new HandshakeError('BAD_PROOF', detail)
  }

  #refused(refusal: Refusal, detail: string): void {
    this.#refusals += 1
    log.debug('refused (%s): %s', refusal, detail)
    this.#events?.refused(refusal, detail)
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
  }

  get #secret(): Uint8Array {
    return this.#options.secret ?? new Uint8Array(0)
  }

  get #secrets(): readonly Uint8Array[] {
    return [this.#secret, ...(this.#options.otherSecrets ?? [])]
  }

  /** The ways to dial over TCP, the preferred one first. `undefined` stands for clear text. */
  get #encryptions(): readonly (Encryption | undefined)[] {
    const certified = this.#credentials === undefined ? [] : [this.#credentials]
    if (requiresCertificates(this.#options)) return certified
    return this.#secret.length > 0 ? [...certified, 'secret', undefined] : [...certified, undefined]
  }

  get #frameBytesMax(): number {
    return this.#options.frameBytesMax ?? FRAME_BYTES_MAX
  }

  get #queueBytesMax(): number {
    return this.#options.queueBytesMax ?? LINK_QUEUE_BYTES_MAX
  }

  get #handshakeTimeoutMs(): number {
    return this.#options.handshakeTimeoutMs ?? HANDSHAKE_TIMEOUT_MS
  }
}

/** True if every connection over TCP uses TLS with certificates. */
function requiresCertificates({ tls }: SocketTransportOptions): boolean {
  return tls !== undefined && !tls.allowPlain
}

/** Loopback is no exception, because every user of the machine can connect to it. */
function checkSecurity(addresses: readonly Address[], options: SocketTransportOptions): void {
  const address = addresses.find(({ kind }) => kind === 'tcp')
  if (address === undefined || requiresCertificates(options)) return
  if ((options.secret?.length ?? 0) > 0) {
    if (HAS_SHARED_KEYS) return
    throw new TransportError(
      'NO_SHARED_KEYS',
      'Bun and Deno cannot encrypt TCP links with a secret: run the members in Node.js, or give all of them certificates (`tls`, without `allowPlain`)',
    )
  }
  if (options.insecure === true) return
  const remedy =
    options.tls === undefined
      ? 'give all replicas certificates (`tls`) or the same secret, or allow it with `insecure: true`'
      : '`tls.allowPlain` also needs a secret, or `insecure: true`'
  throw new TransportError(
    'INSECURE_LISTENER',
    `whoever can reach ${formatAddress(address)} could read and change all data: ${remedy}`,
  )
}

function closed(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    socket.once('close', () => resolve())
  })
}

function closedBeforeStart(): TransportError {
  return new TransportError('CLOSED', 'the transport was closed before it had started')
}
