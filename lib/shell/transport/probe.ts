/**
 * Asks an instance (option `discover`) for its node descriptor, its description of itself, on the
 * port of its links. A probe is one question and one answer on a socket of its own:
 *
 *   QUESTION    a nonce, and the asker's address and incarnation key as JSON
 *   DESCRIPTOR  the node descriptor as JSON
 *
 * Both JSON texts also have the sender's protocol versions. Instances without a common version get
 * no descriptor from each other, so neither founds an ensemble while the other is listed.
 *
 * Both end with an HMAC keyed with the secret, which for the descriptor also covers the nonce. So a
 * recorded descriptor proves nothing later, and a recorded question only makes the instance probe
 * its original sender once.
 */
import { createHmac, randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { reasonOf } from '../../core/base/kind.js'
import type { NodeDescriptor } from '../../core/protocol/descriptor.js'
import {
  OLDEST_PROTOCOL_VERSION,
  PROTOCOL_VERSION,
  commonProtocol,
} from '../../core/protocol/member.js'
import type { Versions } from '../../core/protocol/member.js'
import { olderReleaseMessage } from '../../core/protocol/upgrade.js'
import { lookUp } from '../dns/lookups.js'
import { secure, type Encryption } from '../tls/encrypt.js'
import { objectionIn, printable } from '../tls/objections.js'
import { decodeAsker, decodeNodeDescriptor, decodeVersions } from '../wire/node-descriptor.js'
import type { Asker } from '../wire/node-descriptor.js'
import { FRAME_HEADER_BYTES, FrameReader, writeFrameHeader } from '../wire/frame.js'
import { isSame } from '../tls/proofs.js'
import { SECRET_ADVICE, mismatchIn } from '../tls/shared-key.js'
import { addressIn } from './address.js'
import { HandshakeError, NONCE_BYTES } from './handshake.js'
import type { ProbeResult } from './transport.js'

const QUESTION = Buffer.from('vivariumP', 'latin1')
const SEAL_BYTES = 32
const DESCRIPTOR_BYTES_MAX = 16 * 1024
const TIMEOUT_MS = 2000
const VERSIONS = { protocol: PROTOCOL_VERSION, oldestProtocol: OLDEST_PROTOCOL_VERSION }

export interface ProbeOptions {
  readonly asker: Asker
  /** The asker's service. The release of an instance of another service does not matter. */
  readonly service?: string | undefined
  /** Empty if there is none. */
  readonly secret: Uint8Array
  readonly encryption: Encryption | undefined
  /** Called with the socket, which the caller may destroy. */
  readonly onSocket: (socket: Socket) => void
}

/** The result of one attempt. */
export type ProbeAttempt = ProbeResult & {
  /** The other side has hung up. Another secret or another encryption may succeed. */
  readonly isUnanswered?: boolean
  /** The other side has refused the secret in the TLS handshake. */
  readonly isSecretRefused?: boolean
}

export function isQuestion(frame: Uint8Array): boolean {
  return QUESTION.equals(frame.subarray(0, QUESTION.length))
}

/**
 * Reads a question.
 *
 * @param secrets The accepted secrets. The answer's HMAC is made with the one that the asker has
 *   used.
 * @throws HandshakeError if the question is invalid, its HMAC was made with another secret, or the
 *   asker has no protocol version in common with this replica.
 */
export function readQuestion(
  frame: Uint8Array,
  secrets: readonly Uint8Array[],
): { readonly asker: Asker; readonly answer: (descriptor: NodeDescriptor) => Uint8Array } {
  const nonce = Buffer.from(frame.subarray(QUESTION.length, QUESTION.length + NONCE_BYTES))
  const secret = secrets.find((form) => isSealed(frame, form, 'question'))
  if (secret === undefined)
    throw new HandshakeError('BAD_PROOF', `a probe came with another secret. ${SECRET_ADVICE}`)
  const { asker, versions } = senderOf(frame.subarray(QUESTION.length + NONCE_BYTES, -SEAL_BYTES))
  if (commonProtocol(VERSIONS, versions) === undefined)
    throw new HandshakeError('PROTOCOL_VERSION', otherRelease('an instance', versions))
  const purpose = answerPurpose(nonce)
  return { asker, answer: (descriptor) => framed(jsonOf(descriptor), secret, purpose) }
}

function senderOf(json: Uint8Array): { readonly asker: Asker; readonly versions: Versions } {
  try {
    return { asker: decodeAsker(json), versions: decodeVersions(json) }
  } catch (error) {
    throw new HandshakeError('BAD_HANDSHAKE', `a probe is invalid: ${reasonOf(error)}`)
  }
}

function resultOf(json: Uint8Array, service: string | undefined): ProbeResult {
  const [descriptor, versions] = [decodeNodeDescriptor(json), decodeVersions(json)]
  if (descriptor.service !== service || commonProtocol(VERSIONS, versions) !== undefined)
    return { descriptor }
  return { failure: otherRelease('it', versions), isOlder: versions.protocol < PROTOCOL_VERSION }
}

function otherRelease(who: string, { protocol }: Versions): string {
  return protocol < PROTOCOL_VERSION
    ? olderReleaseMessage(who)
    : `${who} runs a newer release of Vivarium, which cannot work together with this one`
}

function jsonOf(fields: Asker): Buffer {
  return Buffer.from(JSON.stringify({ ...fields, ...VERSIONS }))
}

/** Never rejects. */
export function probe(text: string, options: ProbeOptions): Promise<ProbeAttempt> {
  const address = addressIn(text)
  if (address?.kind !== 'tcp') return Promise.resolve({ failure: 'it is no address of TCP' })
  const { asker, secret, encryption } = options
  const nonce = randomBytes(NONCE_BYTES)
  const socket: Socket = connect({
    host: address.host,
    port: address.port,
    lookup: (host, given, done) =>
      lookUp(host, given, { done, isWaiting: () => !socket.destroyed }),
  })
  options.onSocket(socket)
  return new Promise((resolve) => {
    const timer = setTimeout(
      () => end({ failure: `no answer within ${TIMEOUT_MS} ms` }),
      TIMEOUT_MS,
    )
    const end = (result: ProbeAttempt): void => {
      clearTimeout(timer)
      socket.destroy()
      resolve(result)
    }
    const ask = (open: Socket): void => {
      const body = Buffer.concat([QUESTION, nonce, jsonOf(asker)])
      open.write(framed(body, secret, 'question'))
      const reader = new FrameReader(DESCRIPTOR_BYTES_MAX, (frame) => {
        const isProved = isSealed(frame, secret, answerPurpose(nonce))
        end(
          isProved
            ? resultOf(frame.subarray(0, -SEAL_BYTES), options.service)
            : { failure: 'it has another secret' },
        )
      })
      open.on('data', (chunk: Buffer) => {
        try {
          reader.feed(chunk)
          // oxlint-disable-next-line errors/named-catch -- any failure is the probe's result
        } catch {
          // A replica that refuses a certificate says why in plain text.
          end({ failure: `it sent no node descriptor: ${printable(chunk.toString('latin1'))}` })
        }
      })
    }
    const failure = `it hung up: it has another \`secret\` or \`tls\`, is still starting, or is no instance. ${SECRET_ADVICE}`
    socket.on('error', (error) => end({ failure: error.message }))
    socket.once('close', () => end({ failure, isUnanswered: true }))
    socket.once('connect', () => {
      if (encryption === undefined) return ask(socket)
      const secured = secure(socket, address.host, encryption === 'secret' ? secret : encryption)
      secured.once('secureConnect', () => ask(secured))
      secured.once('end', () => socket.destroy())
      secured.on('error', (error) => {
        const mismatch = encryption === 'secret' ? mismatchIn(error) : undefined
        if (mismatch === 'secret')
          return end({ failure: `it has another secret. ${SECRET_ADVICE}`, isSecretRefused: true })
        if (mismatch === 'certificates')
          return end({ failure: 'it requires TLS with certificates (`tls`)' })
        const objection = objectionIn(error)
        end(objection === undefined ? { failure, isUnanswered: true } : { failure: objection })
      })
    })
  })
}

function framed(body: Uint8Array, secret: Uint8Array, purpose: string): Uint8Array {
  const frame = Buffer.concat([
    Buffer.alloc(FRAME_HEADER_BYTES),
    body,
    sealOf(body, secret, purpose),
  ])
  writeFrameHeader(frame, 0, frame.length - FRAME_HEADER_BYTES)
  return frame
}

function isSealed(frame: Uint8Array, secret: Uint8Array, purpose: string): boolean {
  return isSame(
    frame.subarray(-SEAL_BYTES),
    sealOf(frame.subarray(0, -SEAL_BYTES), secret, purpose),
  )
}

function sealOf(body: Uint8Array, secret: Uint8Array, purpose: string): Uint8Array {
  return createHmac('sha256', secret).update(`vivarium ${purpose}`).update(body).digest()
}

/**
 * The text that the HMAC of an answer covers besides the node descriptor. It is part of the wire
 * format.
 */
function answerPurpose(nonce: Buffer): string {
  return `card ${nonce.toString('hex')}`
}
