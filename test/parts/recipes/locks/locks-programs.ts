/**
 * Programs for the Web Locks API, each with the result that the standard demands. They use nothing
 * but that API.
 */
import type { Locks } from '../../../../lib/recipes/index.js'

export type Manager = Pick<Locks, 'request' | 'query'>

export interface Program {
  readonly title: string
  readonly run: (locks: Manager) => Promise<unknown>
  readonly result: unknown
  /** `navigator.locks` of Node.js 24 and 26 has another result. */
  readonly differsInNode?: true
}

const SHARED = { mode: 'shared' } as const
const TRY = { ifAvailable: true } as const
const NAMES = [
  '',
  ' ',
  '.',
  '..',
  'a/b',
  '%',
  '%2F',
  'a',
  'A',
  'a\0',
  'é',
  'e\u0301',
  '\ud83d\ude00',
  'x-',
]

const isGranted = (lock: unknown): boolean => lock !== null

/** Resolves with the name of the error, or with a reason that is no error. */
function failure(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    () => 'resolved',
    (reason: unknown) => (reason instanceof Error ? reason.name : reason),
  )
}

/** Resolves with the function that releases the lock. */
function hold(locks: Manager, name: string, options = {}): Promise<() => Promise<void>> {
  return new Promise((granted) => {
    const request: Promise<void> = locks.request(name, options, () => {
      return new Promise<void>((release) => granted(() => (release(), request)))
    })
  })
}

async function listed(locks: Manager): Promise<string[][]> {
  const { held, pending } = await locks.query()
  return [held, pending].map((list) => list.map(({ name, mode }) => `${name} ${mode}`).sort())
}

export const PROGRAMS: readonly Program[] = [
  {
    title: 'the function gets name and mode, and its result or error settles the request',
    run: async (locks) => [
      await locks.request('a', ({ name, mode }) => [name, mode]),
      await locks.request('a', SHARED, ({ mode }) => Promise.resolve(mode)),
      await failure(locks.request('a', () => Promise.reject(new RangeError('late')))),
      await locks.request('a', TRY, isGranted),
    ],
    result: [['a', 'exclusive'], 'shared', 'RangeError', true],
  },
  {
    title: 'a function that throws before it returns a promise releases its lock',
    run: async (locks) => [
      await failure(locks.request('a', () => JSON.parse('{') as unknown)),
      await locks.request('a', TRY, isGranted),
    ],
    result: ['SyntaxError', true],
    differsInNode: true,
  },
  {
    title: 'requests are granted in their order, and a reader does not pass a waiting writer',
    run: async (locks) => {
      const log: string[] = []
      const modes = ['shared', 'shared', 'exclusive', 'shared', 'exclusive'] as const
      const use = async (index: number): Promise<void> => {
        log.push(`+${index}`)
        await locks.query()
        log.push(`-${index}`)
      }
      await Promise.all(modes.map((mode, index) => locks.request('a', { mode }, () => use(index))))
      return log.join(' ')
    },
    result: '+0 +1 -0 -1 +2 -2 +3 -3 +4 -4',
  },
  {
    title: 'different strings are different names',
    run: async (locks) => {
      const releases = await Promise.all(NAMES.map((name) => hold(locks, name)))
      const { held } = await locks.query()
      await Promise.all(releases.map((release) => release()))
      return [
        held.map(({ name }) => name).sort(),
        await locks.request(7 as never, ({ name }) => name),
      ]
    },
    result: [[...NAMES].sort(), '7'],
  },
  {
    title: '`ifAvailable` counts holders and waiting requests',
    run: async (locks) => {
      const tryShared = (): Promise<boolean> => locks.request('a', { ...TRY, ...SHARED }, isGranted)
      const release = await hold(locks, 'a', SHARED)
      const results = [await tryShared(), await locks.request('a', TRY, isGranted)]
      const writer = locks.request('a', isGranted)
      results.push(await tryShared(), await locks.request('b', TRY, isGranted))
      await release()
      return [...results, await writer]
    },
    result: [true, false, false, true, true],
  },
  {
    title: 'a failing `ifAvailable` does not make another one fail',
    run: async (locks) => {
      const holding = hold(locks, 'a', SHARED)
      const tries = [TRY, TRY, { ...TRY, ...SHARED }].map((options) =>
        locks.request('a', options, isGranted),
      )
      const writer = locks.request('a', isGranted)
      const results = await Promise.all(tries)
      await (
        await holding
      )()
      return [...results, await writer]
    },
    result: [false, false, true, true],
  },
  {
    title: 'an abort rejects a waiting request with its reason, and the function never runs',
    run: async (locks) => {
      let calls = 0
      const abort = new AbortController()
      const { signal } = abort
      const release = await hold(locks, 'a')
      const waiting = failure(locks.request('a', { signal }, () => (calls += 1)))
      await locks.query()
      abort.abort('enough')
      const results = [
        await waiting,
        await failure(locks.request('b', { signal }, () => (calls += 1))),
      ]
      await release()
      await locks.request('a', isGranted)
      return [...results, calls]
    },
    result: ['enough', 'enough', 0],
  },
  {
    title: 'an aborted request is gone at once',
    run: async (locks) => {
      const release = await hold(locks, 'a', SHARED)
      const afterAbort = (look: () => Promise<unknown>): Promise<unknown[]> => {
        const abort = new AbortController()
        const waiting = failure(locks.request('a', { signal: abort.signal }, isGranted))
        abort.abort()
        return Promise.all([waiting, look()])
      }
      const results = [
        ...(await afterAbort(() => listed(locks))),
        ...(await afterAbort(() => locks.request('a', { ...TRY, ...SHARED }, isGranted))),
      ]
      await release()
      return results
    },
    result: ['AbortError', [['a shared'], []], 'AbortError', true],
    differsInNode: true,
  },
  {
    title: 'an abort after the grant changes nothing',
    run: (locks) => {
      const abort = new AbortController()
      return locks.request('a', { signal: abort.signal }, () => {
        abort.abort()
        return locks.request('a', TRY, isGranted)
      })
    },
    result: false,
  },
  {
    title: '`query` lists holders and waiting requests, also those of the same tick',
    run: async (locks) => {
      const holding = [hold(locks, 'a', SHARED), hold(locks, 'a', SHARED), hold(locks, 'b')]
      const waiting = [locks.request('a', isGranted), locks.request('a', SHARED, isGranted)]
      const during = await listed(locks)
      for (const release of await Promise.all(holding)) await release()
      await Promise.all(waiting)
      return [during, await listed(locks)]
    },
    result: [
      [
        ['a shared', 'a shared', 'b exclusive'],
        ['a exclusive', 'a shared'],
      ],
      [[], []],
    ],
  },
  {
    title: 'wrong arguments reject',
    run: (locks) => {
      const request = locks.request.bind(locks) as (...given: unknown[]) => Promise<unknown>
      const { signal } = new AbortController()
      const wrong = [[], ['a'], ['a', {}], ['a', isGranted, {}], [Symbol('a'), isGranted]]
      const options = [
        { mode: 'read' },
        { mode: null },
        { signal: 1 },
        'shared',
        { ...TRY, signal },
      ]
      const calls = [...wrong, ...options.map((each) => ['a', each, isGranted]), ['-a', isGranted]]
      return Promise.all(calls.map((given) => failure(request(...given))))
    },
    result: [...Array<string>(9).fill('TypeError'), 'NotSupportedError', 'NotSupportedError'],
  },
]
