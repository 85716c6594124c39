/**
 * Processes that share a directory, all writing without pause, while those that host its voters are
 * killed: one after the other, and then all at once. The remaining process hosts the voters and
 * continues.
 */
import { Remote, agreed, ensemble } from '../remote.js'
import { eventually, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'

export interface Blow {
  /** Replicas that were killed. */
  readonly killed: readonly number[]
  /**
   * Each survivor measures its longest gap between two writes. These are the minimum and the
   * maximum, in ms.
   */
  readonly shortestGapMs: number
  readonly longestGapMs: number
}

export interface SurvivalReport {
  readonly blows: readonly Blow[]
  readonly writes: number
  readonly left: number
  readonly digest: number
}

/** Returns the process that hosts each voter, by voter id. */
async function hostsOf(remotes: readonly Remote[], size: number): Promise<Map<number, Remote>> {
  const hosts = new Map<number, Remote>()
  await eventually('somebody hosts a quorum of the voters', async () => {
    hosts.clear()
    const statuses = await Promise.all(remotes.map((remote) => remote.call('status')))
    for (const [index, { id, adopted, established }] of statuses.entries()) {
      if (!established) return false
      for (const slot of [id, ...adopted]) if (slot <= size) hosts.set(slot, remotes[index]!)
    }
    return hosts.size > size / 2
  })
  return hosts
}

class Survival {
  readonly #size: number
  readonly #blows: Blow[] = []
  /** Resolved writes, by the path that only that process writes to. */
  readonly #written = new Map<string, number>()
  #remotes: Remote[]

  constructor(remotes: readonly Remote[], size: number) {
    this.#remotes = [...remotes]
    this.#size = size
  }

  get left(): number {
    return this.#remotes.length
  }

  hosts(): Promise<Map<number, Remote>> {
    return hostsOf(this.#remotes, this.#size)
  }

  /** Kills them at once, and measures how long the others wait. */
  async strike(victims: readonly Remote[]): Promise<Blow> {
    this.#remotes = this.#remotes.filter((remote) => !victims.includes(remote))
    for (const remote of this.#remotes) await remote.call('startWriter', pathOf(remote))
    await Promise.all(victims.map((victim) => victim.kill()))
    // Every process has written again once it has answered this.
    await Promise.all(this.#remotes.map((remote) => remote.call('sync')))
    const reports = await Promise.all(this.#remotes.map((remote) => remote.call('stopWriter')))
    for (const [index, { writes }] of reports.entries()) {
      const path = pathOf(this.#remotes[index]!)
      this.#written.set(path, (this.#written.get(path) ?? 0) + writes)
    }
    const gaps = reports.map(({ longestGapMs }) => longestGapMs)
    const blow = {
      killed: victims.map(({ id }) => id),
      shortestGapMs: Math.min(...gaps),
      longestGapMs: Math.max(...gaps),
    }
    this.#blows.push(blow)
    return blow
  }

  async start(): Promise<void> {
    await Promise.all(this.#remotes.map((remote) => remote.call('create', pathOf(remote), '')))
  }

  /** Checks that no resolved write is lost and that all replicas are equal. */
  async finish(): Promise<SurvivalReport> {
    const { digest } = await agreed(this.#remotes)
    let writes = 0
    for (const [path, written] of this.#written) {
      const { version } = await this.#remotes[0]!.call('setData', path, 'the end')
      const found = version - 1
      if (found < written)
        throw new Error(`${path}: ${written} writes were resolved, ${found} are there`)
      writes += written
    }
    return { blows: this.#blows, writes, left: this.left, digest }
  }
}

function pathOf({ id }: Remote): string {
  return `/writer-${id}`
}

export interface SurvivalOptions {
  readonly workers: number
  readonly size: number
  /** The number of rounds that kill a single process, each time the host of another voter. */
  readonly single: number
  /** Whether a last round kills the hosts of all voters at once. */
  readonly whole: boolean
  readonly tell?: (blow: Blow) => void
}

export async function survival(scope: Scope, options: SurvivalOptions): Promise<SurvivalReport> {
  const { workers, size, single, whole, tell } = options
  const dir = temporaryDirectory(scope)
  const voters = await ensemble(scope, dir, { size })
  const joining = Array.from({ length: workers - size }, () => Remote.join(scope, { dir, size }))
  const run = new Survival([...voters, ...(await Promise.all(joining))], size)
  await run.start()
  for (let round = 0; round < single; round += 1) {
    const hosts = await run.hosts()
    const slots = [...hosts.keys()].sort((a, b) => a - b)
    const blow = await run.strike([hosts.get(slots[round % slots.length]!)!])
    tell?.(blow)
  }
  if (whole) {
    const blow = await run.strike([...new Set((await run.hosts()).values())])
    tell?.(blow)
  }
  return run.finish()
}
