/**
 * Decodes and checks the JSON of a probe (transport/probe.ts): its sender, and the node descriptor
 * in the answer. Unknown fields are ignored, so that a later release can add some.
 */
import { DESCRIPTOR_ADDRESSES_MAX } from '../../core/protocol/descriptor.js'
import type { NodeDescriptor } from '../../core/protocol/descriptor.js'
import type { Versions } from '../../core/protocol/member.js'
import {
  booleanOf,
  epochOf,
  listOf,
  nameOf,
  optionalOf,
  textOf,
  uint32Of,
  zxidOf,
} from './field.js'

const FOUNDERS_MAX = 255

export type Asker = Pick<NodeDescriptor, 'address' | 'incarnationKey'>

/**
 * Returns the protocol versions of the sender of a question or a descriptor. A text without them
 * counts as version 0, which no member supports.
 *
 * @throws Error if the bytes are not such a JSON object.
 */
export function decodeVersions(bytes: Uint8Array): Versions {
  const raw = fieldsIn(bytes)
  return {
    protocol: optionalOf(raw['protocol'], uint32Of) ?? 0,
    oldestProtocol: optionalOf(raw['oldestProtocol'], uint32Of),
  }
}

/** @throws Error if the bytes are not such a JSON object. */
export function decodeAsker(bytes: Uint8Array): Asker {
  return askerOf(fieldsIn(bytes))
}

/** @throws Error if the bytes are not such a JSON object. */
export function decodeNodeDescriptor(bytes: Uint8Array): NodeDescriptor {
  const raw = fieldsIn(bytes)
  return {
    ...askerOf(raw),
    service: textOf(raw['service']),
    ...(raw['isNamed'] === true && { isNamed: true }),
    id: uint32Of(raw['id']),
    clusterId: nameOf(raw['clusterId']),
    hasData: booleanOf(raw['hasData']),
    epoch: epochOf(raw['epoch']),
    zxid: zxidOf(raw['zxid']),
    voter: booleanOf(raw['voter']),
    leader: optionalOf(raw['leader'], uint32Of),
    founders: optionalOf(raw['founders'], (ids) => listOf(ids, FOUNDERS_MAX, uint32Of)),
    known: listOf(raw['known'], DESCRIPTOR_ADDRESSES_MAX, textOf),
  }
}

function askerOf(raw: Record<string, unknown>): Asker {
  return { address: textOf(raw['address']), incarnationKey: uint32Of(raw['incarnationKey']) }
}

function fieldsIn(bytes: Uint8Array): Record<string, unknown> {
  return { ...(JSON.parse(new TextDecoder().decode(bytes)) as object) }
}
