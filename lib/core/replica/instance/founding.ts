/**
 * Decides whether an empty instance *founds* (bootstraps) a new ensemble, and chooses the founders,
 * which become its first voters. docs/internals/discovery.md has the rules.
 */
import type { NodeDescriptor } from '../../protocol/descriptor.js'
import type { InstanceOptions } from './events.js'
import { MEMORY_MS } from './roster.js'
import type { Roster } from './roster.js'

/**
 * Before an ensemble is founded, the discovered list of addresses must have been unchanged for this
 * long.
 */
export const STEADY_MS = 2000

export interface Proposal {
  /**
   * The ids of the proposed founders, ascending. Empty while this instance must not found an
   * ensemble.
   */
  readonly founders: readonly number[]
  /**
   * True if this instance is one of the founders, and the descriptors of all of them show the same
   * list.
   */
  readonly isAgreed: boolean
  readonly waitingFor: string
  /** True if all listed instances have answered, and too few of them belong to this service. */
  readonly lacksInstances?: boolean
}

export class Founding {
  readonly #id: number
  readonly #options: InstanceOptions
  #dataSeenAt = -Infinity

  constructor(id: number, options: InstanceOptions) {
    this.#id = id
    this.#options = options
  }

  get isAllowed(): boolean {
    return this.#options.founders > 0 && this.#id === this.#options.mainId
  }

  /** @param descriptors  The descriptors of the other instances. */
  propose(now: number, roster: Roster, descriptors: readonly NodeDescriptor[]): Proposal {
    const { founders: least, size } = this.#options
    const holders = descriptors.filter(({ hasData, clusterId }) => hasData || clusterId !== '')
    if (holders.some(({ hasData }) => hasData)) this.#dataSeenAt = now
    if (holders.length > 0 || now - this.#dataSeenAt < MEMORY_MS)
      return waiting(ensembleIn(holders))
    const alias = roster.otherServices.find(({ isNamed }) => isNamed !== true)
    if (alias !== undefined && this.#options.isNamed !== true)
      return waiting(
        `an ensemble with its own name: the listed instance at ${alias.address} has another`,
      )
    const uncertainty = roster.uncertainty(now, STEADY_MS)
    if (least === 0) {
      const proposal = waiting('an ensemble to join: it has found none, and `founders` is 0')
      return { ...proposal, ...(uncertainty === undefined && { lacksInstances: true }) }
    }
    if (uncertainty !== undefined) return waiting(uncertainty)
    const empty = descriptors.filter(({ founders }) => founders !== undefined)
    const ids = [...empty.map(({ id }) => id), ...(this.isAllowed ? [this.#id] : [])]
    if (ids.length < least) {
      const proposal = waiting(
        `an ensemble to join, or ${least} empty instances to found one (there are ${ids.length}; the option \`founders\` sets that number, or VIVARIUM_FOUNDERS for \`open\`)`,
      )
      return { ...proposal, lacksInstances: true }
    }
    const founders = ids.sort((a, b) => a - b).slice(0, size)
    const agreeing = empty.filter((descriptor) => {
      return founders.includes(descriptor.id) && descriptor.founders?.join() === founders.join()
    })
    const isAgreed = founders.includes(this.#id) && agreeing.length + 1 === founders.length
    return {
      founders,
      isAgreed,
      waitingFor: `instances ${founders.join(', ')} to found an ensemble`,
    }
  }
}

/** The descriptors of established leaders, one for each ensemble. */
export function leadersIn(descriptors: readonly NodeDescriptor[]): NodeDescriptor[] {
  const leaders = descriptors
    .filter(({ id, leader }) => leader === id)
    .sort((a, b) => a.epoch - b.epoch)
  return [...new Map(leaders.map((descriptor) => [descriptor.clusterId, descriptor])).values()]
}

function ensembleIn(holders: readonly NodeDescriptor[]): string {
  const leaders = leadersIn(holders).map(({ address }) => address)
  if (leaders.length > 1)
    return `one of two ensembles to end: their leaders are at ${leaders.join(' and ')}, and it joins neither`
  if (leaders.length === 1) return `a link to the leader at ${leaders.join()}`
  const [holder] = holders
  return holder === undefined
    ? 'an ensemble that it has seen a moment ago'
    : `a leader of the ensemble to which the instance at ${holder.address} belongs (\`vivarium status\` there shows why it has none)`
}

function waiting(waitingFor: string): Proposal {
  return { founders: [], isAgreed: false, waitingFor }
}
