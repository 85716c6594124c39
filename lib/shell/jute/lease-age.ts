/**
 * The gateway's one addition to ZooKeeper's protocol: a client can ask for the age of its lease. It reads a path that
 * no znode can have, so every other server answers `NO_NODE`.
 */
import type { WireStat } from './records.js'

export const LEASE_PATH = 'vivarium:lease'
/** The stat in the answer. */
export const NO_STAT: WireStat = {
  czxid: 0,
  mzxid: 0,
  ctime: 0,
  mtime: 0,
  version: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: 0,
  dataLength: 0,
  numChildren: 0,
  pzxid: 0,
}

const AGE_BYTES = 4
const AGE_MS_MAX = 0xffff_ffff

/** @param ageMs The time since the newest confirmed heartbeat was sent; Infinity without one. */
export function encodeLeaseAge(ageMs: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(AGE_BYTES)
  bytes.writeUInt32BE(Math.min(Math.ceil(ageMs), AGE_MS_MAX))
  return bytes
}

/** Ignores further bytes. @returns `undefined` if there are too few. */
export function decodeLeaseAge(data: Uint8Array | undefined): number | undefined {
  if (data === undefined || data.length < AGE_BYTES) return undefined
  const ageMs = new DataView(data.buffer, data.byteOffset).getUint32(0)
  return ageMs === AGE_MS_MAX ? Infinity : ageMs
}
