/**
 * The HMACs by which two processes prove to each other that they know a shared secret. A *seal*
 * authenticates one HELLO message, and a *proof* both HELLOs of a connection
 * (transport/handshake.ts).
 */
import { createHmac, timingSafeEqual } from 'node:crypto'

export const PROOF_BYTES = 32

export function seal(secret: Uint8Array, hello: Uint8Array): Uint8Array {
  return createHmac('sha256', secret).update('vivarium hello').update(hello).digest()
}

/**
 * Computes the HMAC with which the sender of `hello` proves its identity to the sender of `other`.
 * The HMAC covers both whole HELLOs, with their nonces and identities, in this order. So it is
 * valid only for these two sockets and this direction. Without a secret it still shows that both
 * sides mean the same two sockets.
 */
export function prove(secret: Uint8Array, hello: Uint8Array, other: Uint8Array): Uint8Array {
  const length = Buffer.alloc(4)
  length.writeUInt32BE(hello.length)
  const mac = createHmac('sha256', secret)
  return mac.update('vivarium answer').update(length).update(hello).update(other).digest()
}

/** Compares in constant time, so that the time does not tell how many bytes are equal. */
export function isSame(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && timingSafeEqual(left, right)
}
