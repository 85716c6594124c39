/**
 * Suspends all processes of a service and continues them, as on a machine that was suspended.
 * Prints after how many ms each recipe works again in the slowest process:
 *
 *   node dist/test/parts/recipes/cost/measure-pause.js [--seconds 15] [--timeout 10000] [--rounds
 *   3]
 */
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { PROCESSES, Service } from '../service.js'

/** The number of processes in which each recipe works at a time. */
const RECIPES = {
  Config: PROCESSES,
  ConfigSet: PROCESSES,
  Cache: PROCESSES,
  GroupMembership: PROCESSES,
  PersistentEphemeral: PROCESSES,
  singleton: 1,
  LeaderElection: 1,
}

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '15' },
    timeout: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '3' },
  },
})

const service = new Service(Number(values.timeout))
try {
  await service.until(PROCESSES, ({ kind }) => kind === 'ready')
  for (let round = 1; round <= Number(values.rounds); round += 1) console.log(await measure())
} finally {
  await service.close()
}

async function measure(): Promise<string> {
  const processes = Array.from({ length: PROCESSES }, (_, process) => process)
  for (const process of processes) service.stop(process)
  await delay(Number(values.seconds) * 1000)
  const begun = performance.now()
  for (const process of processes) service.goOn(process)
  const parts = Object.entries(RECIPES).map(async ([recipe, count]) => {
    const reports = await service.until(count, (report) => {
      return report.kind === 'works' && report.recipe === recipe && report.heardAt > begun
    })
    return `${recipe} ${Math.round((reports.at(-1)?.heardAt ?? NaN) - begun)} ms`
  })
  return (await Promise.all(parts)).join(', ')
}
