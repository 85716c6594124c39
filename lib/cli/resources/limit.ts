/**
 * `vivarium limit`: lists, shows and resets the keys of a rate limiter (`shared.limit(NAME)`).
 * dispatch.ts parses the arguments and calls these actions. The allowed rate is an option of the
 * program and is not stored, so the command shows the points used, not those remaining.
 */
import { storedTextOf } from '../../admin/shown-text.js'
import { ANY_RATE, RateLimiter, usedPointsOf } from '../../recipes/limits/rate-limiter.js'
import { SharedKeys } from '../../recipes/store/shared-keys.js'
import { notFound } from './dispatch.js'
import type { ResourceType, Resource } from './dispatch.js'
import { pluralize, printList, printRecord, quoted } from './records.js'

type Usage = {
  readonly key: string
  readonly used: number | 'blocked'
  readonly resetAfterMs: number
}

export const LIMIT: ResourceType = {
  noun: 'limit',
  parentPath: '/limits',
  hasAdapters: true,
  missingHint: 'A limit is stored only while a key has used points',
  summary: async (resource) => ({ keys: (await allUsages(resource)).length }),
  actions: {
    list: {
      options: ['count'],
      run: async (resource) => printList(resource, await allUsages(resource), (usage) => usage),
    },
    get: {
      positionals: ['KEY'],
      run: async (resource, key) =>
        printRecord(resource.output, await usageOfArgument(await limiterOf(resource), key)),
    },
    reset: { positionals: ['KEY'], run: reset },
  },
}

/**
 * Opens the limiter with `ANY_RATE`, a placeholder for the unknown rate. `peek` and `reset` work
 * with any rate.
 */
function limiterOf({ session, path }: Resource): Promise<RateLimiter> {
  return new RateLimiter(session, path, ANY_RATE).ready()
}

function usageOf(limiter: RateLimiter, key: string): Usage {
  const state = limiter.peek(key)
  return { key, used: usedPointsOf(state), resetAfterMs: Math.ceil(state.resetAfter) }
}

/**
 * Looks up a key as the user typed it, which may be the escaped form that an earlier command
 * printed.
 */
async function usageOfArgument(limiter: RateLimiter, shown: string): Promise<Usage> {
  return usageOf(limiter, await storedTextOf(shown, (key) => usageOf(limiter, key).used !== 0))
}

async function allUsages(resource: Resource): Promise<Usage[]> {
  const limiter = await limiterOf(resource)
  const { rows } = SharedKeys.of(resource.session, resource.path, 'limits').copy.read()
  const usages = Array.from(rows.keys(), (key) => usageOf(limiter, key))
  const rankOf = ({ used }: Usage): number => (used === 'blocked' ? ANY_RATE.limit : used)
  return usages.filter(({ used }) => used !== 0).sort((left, right) => rankOf(right) - rankOf(left))
}

async function reset(resource: Resource, shown: string): Promise<void> {
  const { name, output } = resource
  const limiter = await limiterOf(resource)
  const { key, used } = await usageOfArgument(limiter, shown)
  if (used === 0)
    throw notFound(`the key ${quoted(key)} has used no points of the limit ${quoted(name)}`)
  await limiter.reset(key)
  const text = used === 'blocked' ? 'unblocked the key' : `gave back ${pluralize(used, 'point')}`
  output.result({ name, key, freed: used }, () => `${text}\n`)
}
