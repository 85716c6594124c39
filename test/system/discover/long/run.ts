/**
 * `npm run long -- discover --replacements 50`: identical instances in network namespaces find each
 * other through a real DNS server, while they are scaled, replaced and killed. Prints the longest
 * pause of writes in each phase. Ends with 1 if a call fails, a write is lost, or the lock has two
 * holders.
 */
import '../../../guard.js'
import assert from 'node:assert/strict'
import { loadavg } from 'node:os'
import { parseArgs } from 'node:util'
import { enterNamespaces } from '../../bridge.js'
import { Ledger } from './ledger.js'
import { Platform } from './platform.js'
import type { Instance } from './platform.js'

const SIZE = 3

const { values } = parseArgs({ options: { replacements: { type: 'string', default: '50' } } })
const replacements = Number(values.replacements)
assert.ok(
  Number.isInteger(replacements) && replacements >= 0,
  '--replacements needs a whole number',
)
const ledger = new Ledger()
const platform = new Platform(await enterNamespaces(), ledger)
const { running } = platform

/** True if every instance knows as many voters as there can be, and all of those run. */
function isWhole(): boolean {
  const ids = running.map(({ told }) => told.status?.id)
  return running.every(({ told }) => {
    const voters = told.status?.voters ?? []
    return voters.length === Math.min(SIZE, ids.length) && voters.every((id) => ids.includes(id))
  })
}

/**
 * Waits until every instance has written and held the lock again. Then each must have all
 * acknowledged writes.
 */
async function check(): Promise<void> {
  await platform.until('the voters', isWhole)
  for (const { told } of running) told.write = told.hold = told.versions = undefined
  await platform.until('writes and locks', () =>
    running.every(({ told }) => told.write && told.hold),
  )
  const acknowledged = ledger.acknowledged()
  for (const instance of running) {
    platform.order(instance, 'read')
    const { versions } = await platform.until('a read', () => instance.told.versions)
    for (const [path, version] of acknowledged)
      assert.ok(
        (versions[path] ?? -1) >= version,
        `${instance.address} lacks write ${version} of ${path}`,
      )
  }
  ledger.checkHolds()
}

async function phase(name: string, act: () => Promise<unknown>): Promise<void> {
  const from = performance.now()
  platform.pauseMs = 0
  await act()
  await check()
  const seconds = ((performance.now() - from) / 1000).toFixed(1)
  const [pauseMs, load] = [Math.round(platform.pauseMs), loadavg()[0]?.toFixed(1)]
  console.log(`${name}: ${seconds} s, longest pause of writes ${pauseMs} ms, machine load ${load}`)
}

function votesOf({ told: { status } }: Instance): number {
  return Number(status?.voters.includes(status.id))
}

function scaleUp(count: number): Promise<unknown> {
  return Promise.all(Array.from({ length: count - running.length }, () => platform.start()))
}

await phase('1 instance', () => scaleUp(1))
await phase('1 -> 6 instances', () => scaleUp(6))
await phase('6 -> 2 instances, all voters leave at once', () => {
  const votersFirst = running.toSorted((a, b) => votesOf(b) - votesOf(a))
  return Promise.all(votersFirst.slice(0, 4).map((each) => platform.stop(each)))
})
await phase('2 -> 3 instances', () => scaleUp(SIZE))
await phase(`${replacements} rolling replacements`, async () => {
  for (let done = 0; done < replacements; done += 1) {
    await platform.start()
    await platform.stop(await platform.find('the oldest instance', () => true))
  }
})
await phase('a voter is killed and replaced', async () => {
  await platform.stop(await platform.find('a follower', ({ isLeader }) => !isLeader), 'SIGKILL')
  await platform.start()
})
await phase("the leader's host vanishes with the lock, and is replaced", async () => {
  const leader = await platform.find('the leader', ({ isLeader }) => isLeader)
  platform.order(leader, 'cling')
  await platform.until('the leader to take the lock', () => leader.told.clinging)
  leader.told.hold = undefined
  platform.cutOff(leader)
  await platform.start()
  await platform.until('the leader to lose the lock', () => leader.told.hold)
  await platform.stop(leader, 'SIGKILL')
})
await Promise.all(running.map((each) => platform.stop(each)))
ledger.checkHolds()
console.log(
  `none of ${ledger.writes} writes is lost, and none of ${ledger.holds.length} holds of the lock overlaps another`,
)
// The guard ends the DNS server.
process.exit()
