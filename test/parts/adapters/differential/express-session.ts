/** Scripts for express-session. A request can stay open while others use its login. */
import { createHmac } from 'node:crypto'
import { promisify } from 'node:util'
import session from 'express-session'
import type { SessionData } from 'express-session'
import { SessionStore } from '../../../../lib/adapters/express-session.js'
import type { Foreign } from '../../../../lib/adapters/peer.js'
import { exchange, lifetimeOf, stepsOf, unitsOf } from './script.js'
import type { Library, Step } from './script.js'

interface Settings {
  readonly resave: boolean
  readonly rolling: boolean
  readonly saveUninitialized: boolean
  readonly unset: 'destroy' | 'keep'
  readonly cookie: { readonly maxAge?: number }
}

interface Call {
  readonly method: 'begin' | 'end' | (typeof ACTIONS)[number] | (typeof STORE_METHODS)[number]
  readonly request: number
  /** The id in the request's cookie, or the one for the store. */
  readonly id: string
  /** The id for a new login, and a value that no other call writes. */
  readonly fresh: string
  readonly maxAge: number
}

const SECRET = 'test'
const ACTIONS = [
  'change',
  'change',
  'change',
  'change',
  'save',
  'saves at once',
  'maxAge',
  'reload',
  'regenerate',
  'destroy',
  'unset',
] as const
const STORE_METHODS = ['all', 'all', 'all', 'length', 'get', 'get', 'clear', 'remove'] as const

/** The library's own store with the intended differences. */
class OwnStore extends session.MemoryStore {
  readonly #savedIds = new Set<string>()

  /** A login that has ended stays ended. */
  override set(id: string, login: SessionData, done?: () => void): void {
    const copy = JSON.parse(JSON.stringify(login)) as SessionData
    const isNew = !this.#savedIds.has(id)
    if ((login.cookie.maxAge ?? 1) > 0) this.#savedIds.add(id)
    if (isNew) return super.set(id, copy, done)
    this.get(id, (_, stored) => (stored ? super.set(id, copy, done) : done?.()))
  }

  /** A touch moves only the expiry. */
  override touch(id: string, { cookie: { expires } }: SessionData, done?: () => void): void {
    this.get(id, (_, stored) => {
      super.touch(id, { cookie: { ...(stored as Foreign)?.cookie, expires } } as SessionData, done)
    })
  }
}

function cookieOf(id: string): string {
  const signature = createHmac('sha256', SECRET).update(id).digest('base64').replace(/=+$/, '')
  return `connect.sid=${encodeURIComponent(`s:${id}.${signature}`)}`
}

function invoke(object: Foreign, method: string, ...args: unknown[]): Promise<Foreign> {
  return promisify(object[method]).apply(object, args)
}

async function act(request: Foreign, { method, fresh, maxAge }: Call): Promise<unknown> {
  const login = request.session
  if (!login) return undefined
  if (method === 'unset') return (request.session = null)
  if (method === 'reload' || method === 'regenerate' || method === 'destroy')
    return invoke(login, method).catch(String)
  login.value = fresh
  if (method === 'maxAge' && login.cookie.expires) login.cookie.maxAge = maxAge
  if (method === 'save') return invoke(login, 'save')
  if (method !== 'saves at once') return undefined
  const saves = [1, 2, 3].map((count) => invoke(Object.assign(login, { count }), 'save'))
  return Promise.all(saves)
}

export const EXPRESS_SESSION: Library<Settings, Call> = {
  expected: [/ begin → .*value/, / all → .*count: 3/, /failed to load/, / length → [1-9]/],
  scriptOf(random, plan) {
    const ids = ['none']
    const open: { worker: number; request: number }[] = []
    let count = 0
    const stepOf = (worker: number, request: number, method: Call['method']): Step<Call> => {
      const [id, fresh] = [random.pick(ids.slice(-3)), `id${(count += 1)}`]
      const isNew = method === 'regenerate' || (method === 'begin' && random.chance(0.25))
      if (isNew) ids.push(fresh)
      const maxAge = lifetimeOf(random, plan)
      return { worker, call: { request, id: isNew ? 'none' : id, fresh, maxAge, method } }
    }
    const steps = stepsOf(random, plan, (worker) => {
      if (random.chance(0.2)) return [stepOf(worker, 0, random.pick(STORE_METHODS))]
      const isNew = open.length === 0 || random.chance(0.6)
      const at = isNew
        ? { worker, request: count }
        : open.splice(random.integer(open.length), 1)[0]!
      const methods: Call['method'][] = isNew ? ['begin'] : []
      while (random.chance(0.6)) methods.push(random.pick(ACTIONS))
      if (random.chance(0.65)) methods.push('end')
      else open.push(at)
      return methods.map((method) => stepOf(at.worker, at.request, method))
    })
    const settings: Settings = {
      resave: random.chance(0.5),
      rolling: random.chance(0.5),
      saveUninitialized: random.chance(0.5),
      unset: random.pick(['destroy', 'keep']),
      cookie: random.chance(0.8) ? { maxAge: lifetimeOf(random, plan) } : {},
    }
    return { settings, steps }
  },

  async open(settings, unitMs, target) {
    const store = target ? new SessionStore(target.zk, target.path) : new OwnStore()
    let nextId = ''
    const middleware: Foreign = session({ ...settings, store, secret: SECRET, genid: () => nextId })
    const requests = new Map<number, [Foreign, Foreign, Promise<unknown>]>()
    const shown = (login: Foreign): unknown => {
      // Intended: `get` gives null instead of undefined.
      if (!login) return undefined
      const { cookie, ...data } = login
      const leftMs = cookie.expires && new Date(cookie.expires).getTime() - Date.now()
      return [data, unitsOf(leftMs ?? 0, unitMs), unitsOf(cookie.originalMaxAge, unitMs)]
    }
    return async (call) => {
      nextId = call.fresh
      switch (call.method) {
        case 'all': {
          const all = await invoke(store, 'all')
          // Intended: an array with ids, as connect-redis has it.
          if (Array.isArray(all)) return all.map(({ id, ...each }) => [id, shown(each)])
          return Object.entries(all).map(([id, each]) => [id, shown(each)])
        }
        case 'get':
          return shown(await invoke(store, 'get', call.id))
        case 'remove':
          return invoke(store, 'destroy', call.id)
        case 'length':
        case 'clear':
          return invoke(store, call.method)
        case 'begin': {
          const [request, response] = exchange()
          request.headers.cookie = cookieOf(call.id)
          const ended = new Promise((end) => Object.assign(response, { end }))
          requests.set(call.request, [request, response, ended])
          await promisify(middleware)(request, response)
          return shown((request as Foreign).session)
        }
        case 'end': {
          const [, response, ended] = requests.get(call.request)!
          response.writeHead(200).end()
          await ended
          return response.getHeader('set-cookie')?.[0].split(';')[0]
        }
        default: {
          const [request] = requests.get(call.request)!
          return [await act(request, call), shown(request.session)]
        }
      }
    }
  },
}
