/**
 * The network interface through which a client reaches its servers, and its TCP implementation.
 * Simulations supply their own.
 */
import type { LookupAddress } from 'node:dns'
import { connect, isIP } from 'node:net'
import type { Socket } from 'node:net'
import type { Clock } from '../../app/session/lifecycle/port.js'
import { lookUp } from '../../shell/dns/lookups.js'
import { setTimeout } from '../../shell/time/real-time.js'
import { systemClock } from '../../shell/time/system-clock.js'
import type { Server } from './connect-string.js'

/**
 * The TLS settings of a client, for the option `tls` of `connect`. Each of `ca`, `cert`, `key` and
 * `crl` is the path of a PEM file, or the PEM text itself. A server's certificate must be valid for
 * its host in the connect string.
 */
export interface ClientTlsOptions {
  /**
   * The certificate authorities (CAs) that issue the servers' certificates. By default, the client
   * trusts those of Node.js.
   */
  readonly ca?: string | Uint8Array | undefined
  /** The client's certificate, for servers that require mutual TLS. It needs `key`. */
  readonly cert?: string | Uint8Array | undefined
  /** The private key of `cert`. Both may be in one file. */
  readonly key?: string | Uint8Array | undefined
  /** The password of the key, if the key is encrypted. */
  readonly passphrase?: string | undefined
  /**
   * Certificate revocation lists (CRLs), one for each certificate authority up to the root. Needs
   * `ca`.
   */
  readonly crl?: string | Uint8Array | undefined
}

/** One address of a server. */
export interface Target extends Server {
  readonly address: string
}

/** The client's end of a connection. */
export interface Channel {
  write(bytes: Uint8Array): void
  /** Closes the connection at once. The listener may still be called. */
  destroy(): void
}

/** No method is called during `dial`, `write` or `destroy`. */
export interface ChannelListener {
  /** Data may be sent. With TLS, the server has shown a valid certificate. */
  onOpen(): void
  onData(chunk: Uint8Array): void
  /** `error` is `undefined` if the server has closed the connection. */
  onClose(error: Error | undefined): void
}

export interface Network {
  /**
   * The message for a connection that the server has closed, if the network knows more about it.
   */
  readonly closedText?: string
  /**
   * Finds all addresses of a host. It may call `done` before it returns, and need not call it once
   * `isWaiting` is false.
   */
  resolve(
    host: string,
    done: (found: readonly string[] | Error) => void,
    isWaiting: () => boolean,
  ): void
  dial(target: Target, listener: ChannelListener): Channel
  /** When the TLS credentials expire, in ms since 1970. */
  tlsExpiryMs?(): number | undefined
}

/**
 * The machine's clock. Its timers keep the process running, because there is no socket between two
 * attempts to connect.
 */
export const LINK_CLOCK: Clock = {
  ...systemClock,
  setTimer: (delayMs, fire) => setTimeout(fire, delayMs),
}

const RECEIVED_BYTES = 64 * 1024

/**
 * All sockets read into this buffer. A stream would allocate one for each read, which costs more
 * than a copy.
 */
let received: Buffer | undefined

export const TCP: Network = {
  resolve(host, done, isWaiting) {
    if (isIP(host) !== 0) return done([host])
    const onResult = (error: Error | null, found: string | LookupAddress[]): void => {
      done(error ?? (found as LookupAddress[]).map((one) => one.address))
    }
    lookUp(host, { all: true }, { isWaiting, done: onResult })
  },
  dial({ address, port }, listener) {
    const buffer = (received ??= Buffer.allocUnsafeSlow(RECEIVED_BYTES))
    // Bun 1.3 passes another buffer.
    const callback = (length: number, bytes: Uint8Array): true => {
      listener.onData(Buffer.from(bytes.subarray(0, length)))
      return true
    }
    const place = { host: address, port, noDelay: true, onread: { buffer, callback } }
    const socket = connect(place, () => listener.onOpen())
    return channelOf(socket, listener)
  },
}

/** Passes the data and the end of a socket to the listener. */
export function channelOf(socket: Socket, listener: ChannelListener): Channel {
  socket.on('data', (chunk) => listener.onData(chunk))
  socket.on('error', (error) => listener.onClose(error))
  socket.on('close', () => listener.onClose(undefined))
  return socket
}
