/**
 * The steps of a random program that read and write shared state, often several times without
 * `await`.
 */
import type { Call, Step } from './step.js'

const HOUR_MS = 3_600_000
const VALUES = [0, 7, 'text', '', null, true, [1, [2]], { n: 1 }]
const show = JSON.stringify

async function rounds(step: Step, call: () => Call, ...looks: Call[]) {
  for (const calls of step.times(2, 4, () => step.times(1, 6, call))) {
    for (const group of step.stage.isVirtual ? [calls] : splitAfterUpdates(calls))
      await step.together(...group.map(markEarlyRead))
    for (const look of looks) await step.together(look)
  }
}

/** Says in the text of a store's read whether a write of its key follows without `await`. */
function markEarlyRead([text, make]: Call, at: number, calls: Call[]): Call {
  const key = /^store\.(?:get|has)(\(".*")/.exec(text)?.[1]
  const writes = ['set', 'add', 'delete', 'update'].map((name) => `store.${name}${key}`)
  const isWrite = ([later]: Call) => [...writes, 'store.clear'].some((one) => later.startsWith(one))
  return [
    key !== undefined && calls.slice(at).some(isWrite) ? `${text} before a write` : text,
    make,
  ]
}

/**
 * Any other request of the session lets later writes overtake a store's `update`. In real time, the
 * background work of an earlier step sends such requests at unpredictable moments, in every
 * release.
 */
function splitAfterUpdates(calls: Call[]): Call[][] {
  const groups: Call[][] = [[]]
  for (const call of calls) {
    groups.at(-1)!.push(call)
    if (call[0].startsWith('store.update')) groups.push([])
  }
  return groups
}

export async function store(step: Step): Promise<void> {
  const own = step.stage.shared.store<unknown>(step.name, { maxKeys: step.pick(undefined, 2) })
  const call = (): Call => {
    const key = step.pick('a', 'a', 'b', 'b', 'c/é', '', 'k'.repeat(1025))
    const value = step.pick<unknown>(...VALUES, undefined)
    const options = step.pick(
      {},
      {},
      { ifAbsent: true },
      { ttl: HOUR_MS },
      { ttl: -1 },
      { ifVersion: '0' },
    )
    const text = show(key.slice(0, 8))
    const append = (old: unknown) => [old ?? null, value ?? null].flat()
    return step.pick<Call>(
      [`store.set(${text}, ${show(value)}, ${show(options)})`, () => own.set(key, value, options)],
      [`store.set(${text}, ${show(value)})`, () => own.set(key, value)],
      [`store.get(${text})`, () => own.get(key)],
      [`store.has(${text})`, () => own.has(key)],
      [`store.add(${text})`, () => own.add(key, 2)],
      [`store.touch(${text})`, () => own.touch(key, { ttl: HOUR_MS })],
      [`store.delete(${text})`, () => own.delete(key)],
      [
        `store.update(${text}, append)`,
        () => own.update(key, step.watched('store.update', append)),
      ],
      [`store.update(${text}, same)`, () => own.update(key, (old) => old)],
      [`store.update(${text}, throwing)`, () => own.update(key, () => JSON.parse('{'))],
      ['store.clear()', () => own.clear()],
    )
  }
  await rounds(step, call, ['store.entries()', async () => Object.fromEntries(await own.entries())])
}

export async function settings(step: Step): Promise<void> {
  const validate = (value: unknown) => {
    if (!Array.isArray(value)) throw new RangeError('no list')
    return value as unknown[]
  }
  const own = await step.stage.shared.settings(step.name, { initial: [] as unknown[], validate })
  const listening = step.as('listener', () =>
    own.onChange(step.watched('settings.onChange', () => undefined)),
  )
  const call = (): Call => {
    const value = step.pick<unknown>(...VALUES)
    return step.pick<Call>(
      [`settings.set([${show(value)}])`, () => own.set([value])],
      [`settings.set(${show(value)})`, () => own.set(value as unknown[])],
      [
        `settings.update(append ${show(value)})`,
        () => own.update(step.watched('settings.update', (old) => [...old, value])),
      ],
    )
  }
  // Other calls may overtake an asynchronous change, so it runs alone.
  const alone: Call = [
    'settings.update(async)',
    () => own.update(async (old) => [...old, old.length]),
  ]
  await rounds(step, call, alone, ['settings.value', () => own.value])
  await listening.stop()
}

/**
 * Each call has a name of its own, because a release that refuses the change has another state
 * afterwards.
 */
export async function changedArgument(step: Step): Promise<void> {
  const { shared } = step.stage
  const own = shared.store<{ n: number }>(step.name)
  await own.set('a', { n: 1 })
  const flags = await shared.settings(step.name, { initial: { n: 1 } })
  const raise = (value: { n: number } | undefined) => Object.assign(value!, { n: 2 })
  await step.together(
    ['store.update(changing its argument)', () => own.update('a', raise)],
    ['settings.update(changing its argument)', () => flags.update(raise)],
  )
  const lists = shared.store<object[]>(`${step.name}-lists`)
  await lists.set('a', [{ n: 1 }, { n: 2 }])
  const [first] = (await lists.get('a'))!
  await step.together([
    'store.update(without a part that was read)',
    () => lists.update('a', (list) => list!.filter((part) => part !== first)),
  ])
}

export async function limit(step: Step): Promise<void> {
  const own = step.stage.shared.limit(step.name, { limit: step.pick(1, 3), interval: HOUR_MS })
  const brief = ({ allowed, remaining }: { allowed: boolean; remaining: number }) => [
    allowed,
    remaining,
  ]
  const call = (): Call => {
    const [key, points] = [step.pick('a', 'b'), step.pick(1, 1, 2, 0, 9, 0.5)]
    return step.pick<Call>(
      [`limit.consume(${key}, ${points})`, () => own.consume(key, points).then(brief)],
      [`limit.consume(${key})`, () => own.consume(key).then(brief)],
      [`limit.refund(${key}, ${points})`, () => own.refund(key, points)],
      [`limit.reset(${key})`, () => own.reset(key)],
    )
  }
  await rounds(
    step,
    call,
    ['limit.peek(a)', () => own.peek('a').then(brief)],
    ['limit.peek(b)', () => own.peek('b').then(brief)],
  )
}

export async function counter(step: Step): Promise<void> {
  const own = new step.stage.recipes.Counter(step.stage.shared.zk, `/${step.name}`)
  await own.ready()
  const call = (): Call => {
    const n = step.pick(1, 5, -3, 0.5, 2 ** 53)
    return step.pick<Call>(
      [`counter.add(${n})`, () => own.add(n)],
      [`counter.add(1)`, () => own.add(1)],
      [`counter.set(${n})`, () => own.set(n)],
    )
  }
  await rounds(step, call, ['counter.add(0)', () => own.add(0)])
  own.close()
}

export async function znodes(step: Step): Promise<void> {
  const { zk } = step.stage.shared
  const root = await zk.create(`/${step.name}`)
  const events: string[] = []
  const listener = ({ type, path }: { type: string; path: string }) =>
    void events.push(`${type} ${path}`)
  await step.as('watch', () =>
    zk.addWatch(root, 'persistentRecursive', step.watched('zk.addWatch', listener)),
  )
  const call = (): Call => {
    const path = root + step.pick('/a', '/a', '/b', '/a/c', '/a/')
    const [version, sequential] = [step.pick(-1, 0, 1), step.pick(false, false, true)]
    return step.pick<Call>(
      [
        `zk.create(${path}, ${sequential})`,
        () => zk.create(path, 'new', { sequential, stat: false }),
      ],
      [
        `zk.setData(${path}, ${version})`,
        async () => (await zk.setData(path, 'set', version)).version,
      ],
      [`zk.delete(${path}, ${version})`, () => zk.delete(path, version)],
      [`zk.getData(${path})`, async () => String((await zk.getData(path)).data)],
      [`zk.getChildren(${root})`, async () => (await zk.getChildren(root)).children.toSorted()],
    )
  }
  await rounds(step, call)
  await zk.sync()
  step.seen.set('events of the watch', events)
}

export async function topic(step: Step): Promise<void> {
  const own = step.stage.shared.topic<unknown>(step.name)
  const received: unknown[] = []
  const listener = (value: unknown) => void received.push(value)
  const running = step.as('subscriber', () =>
    own.subscribe(step.watched('topic.subscribe', listener)),
  )
  await running.ready()
  await rounds(step, () => {
    const value = step.pick<unknown>(...VALUES, undefined)
    return [`topic.publish(${show(value)})`, () => own.publish(value)]
  })
  await own.publish('last')
  await step.stage.until(() => received.at(-1) === 'last')
  step.seen.set('messages', received)
  await running.stop()
}

/**
 * A write of one recipe and then one of another, without `await`. A watch shows the order in which
 * they take effect.
 */
export async function acrossRecipes(step: Step): Promise<void> {
  const { shared } = step.stage
  const [own, news] = [shared.store<number>(step.name), shared.topic<number>(step.name)]
  const stale: number[] = []
  let looks = 0
  const running = news.subscribe(async (n) => {
    if (((await own.get('n')) ?? 0) < n) stale.push(n)
    looks += 1
  })
  await running.ready()
  await own.set('n', 0)
  const writes = step.times(2, 5, (at) => [own.set('n', at + 1), news.publish(at + 1)])
  await Promise.all(writes.flat())
  await step.stage.until(() => looks === writes.length)
  step.seen.set('messages that overtook a write of the store', stale)
  await running.stop()
}

export async function expiry(step: Step): Promise<void> {
  if (!step.stage.isVirtual) return
  const own = step.stage.shared.store<number>(step.name, { ttl: 10_000 })
  const keys = step.times(1, 4, (at) => [`k${at}`, step.pick(undefined, 2000, 30_000)] as const)
  await Promise.all(keys.map(([key, ttl]) => own.set(key, 1, { ttl })))
  for (const ms of [4000, 8000]) {
    await step.stage.sleep(ms)
    await step.together(['store.keys()', async () => (await own.keys()).toSorted()])
  }
}

/**
 * A value that another version of the program has stored, and that this one refuses. The store is
 * idle between the reads.
 */
export async function invalidValue(step: Step): Promise<void> {
  if (!step.stage.isVirtual) return
  const { shared, recipes } = step.stage
  const own = shared.store(step.name, {
    validate: (value: unknown) => (typeof value === 'number' ? value : JSON.parse('{')),
  })
  await using writer = new recipes.Store(shared.zk, own.path)
  await writer.set('a', 'text')
  writer.close()
  for (let round = 0; round < 2; round++) {
    await step.together(['store.get(invalid)', () => own.get('a')])
    await step.stage.sleep(round === 0 ? 70_000 : 100)
  }
  step.seen.set('reports of the invalid value', step.errors.length)
}
