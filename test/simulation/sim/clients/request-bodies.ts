/** Draws the requests of remote clients, and the requests of all clients that set quotas. */
import type { Random } from '../../../../lib/core/base/random.js'
import type { Operation, RequestBody } from '../../../../lib/core/protocol/request.js'
import { CONTAINER } from '../../../../lib/core/protocol/retention.js'
import type { Experiment } from '../experiment.js'
import { drawAcl, drawRetention } from './identities.js'

const QUEUE = '/q'
const QUOTAS = '/zookeeper/quota'
const BOX = '/box'
const encoder = new TextEncoder()

export function drawBody(random: Random, experiment: Experiment): RequestBody {
  const { workload, voterChanges } = experiment.options
  if (voterChanges > 0 && random.chance(voterChanges)) return drawVoterChange(random, experiment)
  if (random.chance(workload.retained / 4)) return drawContainerStep(random)
  if (random.chance(workload.quotas)) return drawQuotaStep(random, experiment)
  const draw = random.next()
  if (draw < 0.1) return { kind: 'sync' }
  if (draw < 0.2) {
    const path = random.pick(workload.paths)
    return { kind: 'setAcl', path, acl: drawAcl(random), version: drawVersion(random) }
  }
  if (draw < 0.3) {
    const count = random.integer(workload.multiMax + 1)
    const operations = Array.from({ length: count }, () => drawOperation(random, experiment, true))
    return { kind: 'multi', operations }
  }
  const operation = drawOperation(random, experiment, false)
  return operation.kind === 'check' ? { kind: 'sync' } : operation
}

/**
 * For this time all clients add or remove the same machine, because a new voter needs more than one
 * request.
 */
const SAME_WISH_MS = 300

function drawVoterChange(random: Random, { world }: Experiment): RequestBody {
  const wish = world.random(`wish ${Math.floor(world.now / SAME_WISH_MS)}`)
  const { id } = random.chance(0.4) ? random.pick(world.machines) : wish.pick(world.machines)
  // Most changes are valid.
  const isRemoval = random.chance(0.1) ? random.chance(0.5) : world.voterIds.includes(id)
  const version = random.chance(0.9) ? -1 : random.integer(3)
  if (isRemoval) return { kind: 'reconfigure', remove: id, version }
  return { kind: 'reconfigure', add: { id, address: `tcp://host:${id}` }, version }
}

/** A quota of one path is made of three znodes, which come, change and go one by one. */
export function drawQuotaStep(random: Random, experiment: Experiment): RequestBody {
  const path = random.pick(experiment.options.workload.paths)
  const flags = { ephemeral: false, sequential: false }
  const place = QUOTAS + path
  const limit = (most: number): number => (random.chance(0.3) ? -1 : random.integer(most))
  const data = encoder.encode(
    random.chance(0.05)
      ? 'none'
      : `count=-1,bytes=-1=;byteHardLimit=${limit(2000)};countHardLimit=${limit(12)}`,
  )
  const draw = random.next()
  if (draw < 0.35) return { kind: 'create', path: place, data: undefined, ...flags }
  if (draw < 0.6) return { kind: 'create', path: `${place}/zookeeper_limits`, data, ...flags }
  if (draw < 0.7) {
    return { kind: 'create', path: `${place}/zookeeper_stats`, data: undefined, ...flags }
  }
  if (draw < 0.8) return { kind: 'setData', path: `${place}/zookeeper_limits`, data, version: -1 }
  return { kind: 'delete', path: `${place}/zookeeper_limits`, version: -1 }
}

/** Draws one step in the life of a container. */
export function drawContainerStep(random: Random): RequestBody {
  const flags = { ephemeral: false, sequential: false }
  const draw = random.next()
  if (draw < 0.4)
    return { kind: 'create', path: BOX, data: undefined, ...flags, retention: CONTAINER }
  if (draw < 0.7) return { kind: 'create', path: `${BOX}/x`, data: undefined, ...flags }
  return { kind: 'delete', path: `${BOX}/x`, version: -1 }
}

function drawOperation(random: Random, experiment: Experiment, isPart: boolean): Operation {
  const { workload, dataBytesMax } = experiment.options
  const path = random.chance(0.1) ? `${QUEUE}/n-` : random.pick(workload.paths)
  // The value is unique, so that it identifies the write.
  const value = `${experiment.nextNumber()}:`.padEnd(random.integer(dataBytesMax), '.')
  const data = encoder.encode(value)
  if (path.endsWith('-')) {
    const ephemeral = random.chance(0.5)
    return { kind: 'create', path, data, ephemeral, sequential: true }
  }
  const draw = random.next()
  const version = drawVersion(random)
  if (draw < 0.5) {
    const ephemeral = random.chance(0.4)
    const retention = ephemeral ? undefined : drawRetention(random, workload)
    const acl = random.chance(workload.acls) ? drawAcl(random) : undefined
    return { kind: 'create', path, data, ephemeral, sequential: false, acl, retention }
  }
  if (draw < 0.7) return { kind: 'setData', path, data, version }
  if (draw < 0.9 || !isPart) return { kind: 'delete', path, version }
  return { kind: 'check', path, version }
}

function drawVersion(random: Random): number {
  return random.chance(0.8) ? -1 : random.integer(4)
}
