/**
 * `vivarium limit`: lists, shows and resets the keys of a rate limiter (`shared.limit(NAME)`, or an
 * adapter's). dispatch.ts parses the arguments and calls these actions. The allowed rate is an
 * option of the program and is not stored, so the command shows the points used, not those
 * remaining.
 */
import { findUsage, openLimit } from '../../admin/limit-keys.js'
import type { LimitKeys, Usage } from '../../admin/limit-keys.js'
import { candidatesOf } from '../../admin/shown-text.js'
import { notFound } from './dispatch.js'
import type { ResourceType, Resource } from './dispatch.js'
import { pluralize, printList, printRecord, quoted } from './records.js'

export const LIMIT: ResourceType = {
  noun: 'limit',
  parentPath: '/limits',
  hasAdapters: true,
  readsAdapter: async (session, path) => (await openLimit(session, path)) !== undefined,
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
        printRecord(resource.output, findUsage(await limitOf(resource), candidatesOf(key))),
    },
    reset: { positionals: ['KEY'], run: reset },
  },
}

const NO_KEYS: LimitKeys = {
  keys: () => [],
  usageOf: (key) => ({ key, used: 0, resetAfterMs: 0 }),
  reset: async () => undefined,
}

async function limitOf({ session, path }: Resource): Promise<LimitKeys> {
  return (await openLimit(session, path)) ?? NO_KEYS
}

async function allUsages(resource: Resource): Promise<Usage[]> {
  const limit = await limitOf(resource)
  const usages = Array.from(limit.keys(), limit.usageOf)
  const rankOf = ({ used }: Usage): number => (used === 'blocked' ? Number.MAX_SAFE_INTEGER : used)
  return usages.filter(({ used }) => used !== 0).sort((left, right) => rankOf(right) - rankOf(left))
}

async function reset(resource: Resource, shown: string): Promise<void> {
  const { name, output } = resource
  const limit = await limitOf(resource)
  const { key, used } = findUsage(limit, candidatesOf(shown))
  if (used === 0)
    throw notFound(`the key ${quoted(key)} has used no points of the limit ${quoted(name)}`)
  await limit.reset(key)
  const text = used === 'blocked' ? 'unblocked the key' : `gave back ${pluralize(used, 'point')}`
  output.result({ name, key, freed: used }, () => `${text}\n`)
}
