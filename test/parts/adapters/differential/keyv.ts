/**
 * Scripts for Keyv 5 and 6. Three namespaces share our path, and each has a `Map` of its own in the
 * library's store.
 */
import { Keyv } from 'keyv'
import { Keyv as Keyv6 } from 'keyv-6'
import { KeyvStore } from '../../../../lib/adapters/keyv.js'
import type { Foreign } from '../../../../lib/adapters/peer.js'
import type { Random } from '../../../../lib/core/base/random.js'
import { lifetimeOf, stepsOf } from './script.js'
import type { Library, Plan } from './script.js'

interface Settings {
  readonly ttl?: number
  readonly useKeyPrefix: boolean
}

interface Entry {
  readonly key: string
  /** An index of `VALUES`. */
  readonly value: number
  /** A text, because JSON lacks some numbers. */
  readonly ttl: string | null
}

interface Call {
  readonly cache: number
  readonly method: (typeof METHODS)[number]
  readonly entries: readonly Entry[]
}

const NAMESPACES = [undefined, 'a', 'a:b']
const KEYS = ['k', 'b:k', '::1', '" ü\n', '__proto__']
const VALUES = [
  0,
  '',
  ':text',
  null,
  undefined,
  false,
  { list: [1, { a: 'ü' }] },
  Buffer.of(0, 255),
]
const METHODS = [
  'set',
  'set',
  'setMany',
  'setMany',
  'sets at once',
  'get',
  'getRaw',
  'getMany',
  'has',
  'hasMany',
  'delete',
  'deleteMany',
  'clear',
  'iterator',
  'iterator',
] as const

function entryOf(random: Random, plan: Plan): Entry {
  const odd = random.pick([null, null, '0', '-1', 'Infinity', 'NaN', '1e15'])
  const ttl = random.chance(0.5) ? String(lifetimeOf(random, plan)) : odd
  return { key: random.pick(KEYS), value: random.integer(VALUES.length), ttl }
}

async function entriesOf(keyv: Foreign): Promise<[string, unknown][]> {
  const entries: [string, unknown][] = []
  for await (const entry of keyv.iterator()) entries.push(entry)
  return entries
}

async function perform(keyv: Foreign, call: Call): Promise<unknown> {
  const entries = call.entries.map(({ key, value, ttl }) => {
    return { key, value: VALUES[value], ttl: ttl === null ? undefined : Number(ttl) }
  })
  const keys = entries.map(({ key }) => key)
  const set = ({ key, value, ttl }: (typeof entries)[0]): unknown => keyv.set(key, value, ttl)
  switch (call.method) {
    case 'set':
      return set(entries[0]!)
    case 'sets at once':
      return Promise.all(entries.map(set))
    case 'setMany':
      return keyv.setMany(entries)
    case 'getRaw':
      return (await keyv.getRaw(keys[0]))?.value
    case 'iterator':
      return entriesOf(keyv)
    default:
      return keyv[call.method](call.method.endsWith('Many') ? keys : keys[0])
  }
}

function libraryOf(Class: Foreign): Library<Settings, Call> {
  return {
    expected: [/ get → [^u]/, / has → true/, / delete → true/, / iterator → .*Buffer/],
    scriptOf: (random, plan) => ({
      settings: {
        useKeyPrefix: random.chance(0.7),
        ...(random.chance(0.5) && { ttl: lifetimeOf(random, plan) }),
      },
      steps: stepsOf(random, plan, (worker) => {
        const all = Array.from({ length: random.range(1, 4) }, () => entryOf(random, plan))
        const method = random.pick(METHODS)
        // In one call of these, a key that has expired at once would keep its place in a Map.
        const entries =
          method === 'set' ? all : all.map((e) => (e.ttl === '-1' ? { ...e, ttl: null } : e))
        return [{ worker, call: { cache: random.integer(NAMESPACES.length), entries, method } }]
      }),
    }),
    async open(settings, _, target) {
      const caches = NAMESPACES.map((namespace) => {
        // Without a namespace, Keyv 6 would list and clear the other keys at its path.
        const suffix = Class !== Keyv && namespace === undefined ? '-plain' : ''
        // Intended: with eviction, a write moves its key to the end of `iterator`.
        const store = target
          ? new KeyvStore(target.zk, target.path + suffix, { evict: false })
          : new Map()
        return new Class({ ...settings, store, namespace, throwOnErrors: true })
      })
      return async (call) => {
        // Intended: a Map keeps an expired key until it is read. That shows in `delete` and in the
        // order of keys.
        if (target === undefined) await entriesOf(caches[call.cache])
        return perform(caches[call.cache], call)
      }
    },
  }
}

export const KEYV_5: Library<Settings, Call> = libraryOf(Keyv)
export const KEYV_6: Library<Settings, Call> = libraryOf(Keyv6)
