/**
 * Checks by the inputs of an instance that it founds no ensemble beside a listed address that is
 * silent or has data.
 */
import type { NodeDescriptor } from '../../../lib/core/protocol/descriptor.js'
import type { Input } from '../../../lib/core/replica/input.js'
import type { Process } from '../../../lib/testing/process.js'
import { demand } from '../sim/observation.js'

/** The rule asks for 2 s by the instance's clock, which drifts. */
const STEADY_MS = 1900

interface Knowledge {
  /** `undefined` after a failed lookup. */
  listed: readonly string[] | undefined
  changedAt: number
  readonly descriptors: Map<string, NodeDescriptor | undefined>
  founders: readonly number[]
}

export class FoundingCheck {
  readonly #knowledge = new WeakMap<Process, Knowledge>()

  stepped(now: number, process: Process, input: Input): void {
    const known = this.#knowledge.get(process) ?? nothingKnown()
    this.#knowledge.set(process, known)
    if (input.kind === 'descriptor') known.descriptors.set(input.address, input.descriptor)
    if (input.kind === 'listed') {
      const listed = input.failure === undefined ? input.addresses.toSorted() : undefined
      if (listed?.join() !== known.listed?.join()) known.changedAt = now
      known.listed = listed
    }
    const founders = process.replica.loaded?.zab.founders ?? []
    const isNew = founders.length > 0 && founders !== known.founders
    known.founders = founders
    if (!isNew) return
    const objection = objectionTo(now, process, known)
    demand(objection === undefined, 'founding', () => `${process.id} founds, although ${objection}`)
  }
}

function nothingKnown(): Knowledge {
  return { listed: undefined, changedAt: 0, descriptors: new Map(), founders: [] }
}

function objectionTo(now: number, { machine }: Process, known: Knowledge): string | undefined {
  const { service, founders = 0 } = machine.instance ?? {}
  if (founders === 0 || known.founders.length < founders) return 'there are too few founders'
  if (known.listed === undefined) return 'its last lookup has failed'
  if (now - known.changedAt < STEADY_MS) return 'its list has just changed'
  for (const address of known.listed) {
    const descriptor = known.descriptors.get(address)
    if (descriptor === undefined) return `${address} is silent`
    if (descriptor.service === service && descriptor.hasData) return `${address} has data`
  }
  return undefined
}
