/**
 * Opens one build of the library for a program of the comparison: in virtual time, as a real
 * replica, or as a real client.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type * as Gateway from '../../../lib/gateway/index.js'
import type * as Library from '../../../lib/index.js'
import type * as Recipes from '../../../lib/recipes/index.js'
import type * as Testing from '../../../lib/testing/index.js'
import { eventually, pause } from '../../support.js'
import type { Build } from '../../system/releases/builds.js'

export const STAGES = ['simulated', 'replica', 'client'] as const
export type StageKind = (typeof STAGES)[number]

export interface Stage {
  readonly shared: Library.Shared
  readonly recipes: typeof Recipes
  /** Only then may a step wait for seconds or minutes. */
  readonly isVirtual: boolean
  sleep(ms: number): Promise<void>
  /** Resolves with false if the condition does not come true. */
  until(condition: () => boolean): Promise<boolean>
  close(): Promise<void>
}

const REAL_MS_MAX = 30_000
const VIRTUAL_MS_MAX = 120_000

export async function openStage(
  build: Build,
  kind: StageKind,
  onError: NonNullable<Library.OpenOptions['onError']>,
): Promise<Stage> {
  const load = <T>(folder: string) => import(`${build.library}${folder}index.js`) as Promise<T>
  const [{ open }, recipes] = await Promise.all([
    load<typeof Library>(''),
    load<typeof Recipes>('recipes/'),
  ])
  const options = { timeout: 60_000, onError }
  if (kind === 'simulated') {
    const world = await (await load<typeof Testing>('testing/')).ensemble({ seed: 1 })
    const shared = await open({ ...options, session: await world.join(2, { resume: true }) })
    return {
      shared,
      recipes,
      isVirtual: true,
      sleep: (ms) => world.advance(ms),
      until: (condition) => succeeds(world.until(condition, { timeout: VIRTUAL_MS_MAX })),
      close: () => world.close(),
    }
  }
  const dir = mkdtempSync(join(tmpdir(), 'vivarium-compare-'))
  const replica = await open({ ...options, dir, sessionTimeout: 60_000 })
  const gateway =
    kind === 'client'
      ? await (await load<typeof Gateway>('gateway/')).serve(replica, { port: 0 })
      : undefined
  const shared = gateway
    ? await open({ ...options, connect: `127.0.0.1:${gateway.port}`, sessionTimeout: 40_000 })
    : replica
  return {
    shared,
    recipes,
    isVirtual: false,
    sleep: pause,
    until: (condition) => succeeds(eventually('a condition', condition, REAL_MS_MAX)),
    async close() {
      await shared.close()
      await gateway?.close()
      await replica.close()
      rmSync(dir, { recursive: true })
    },
  }
}

function succeeds(waiting: Promise<unknown>): Promise<boolean> {
  return waiting.then(
    () => true,
    () => false,
  )
}
