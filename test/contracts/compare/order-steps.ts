/**
 * The steps of a random program that record the order in which concurrent callers get results and
 * events. Each write stores a greater number, so a read is outdated if it delivers a smaller number
 * than the program has already seen.
 */
import type { Step } from './step.js'

interface Subject {
  read(): Promise<unknown>
  write(value: number): Promise<unknown>
  listen(onEvent: (value: unknown) => void): unknown
  /** Chance decides which txns arrive with a sync, so a build's order even differs from its own. */
  readonly readsAfterSync?: true
}

async function recordOrder(step: Step, subject: Subject): Promise<void> {
  let order: string[] = []
  let [written, reported, newest, isOutdated] = [0, 0, 0, false]
  const see = (kind: string, value: unknown): void => {
    if (kind !== 'read' || !subject.readsAfterSync) order.push(`${kind} ${Number(value)}`)
    if (kind === 'event') reported = Number(value)
    if (kind !== 'read') newest = Math.max(newest, Number(value))
    else isOutdated ||= Number(value) < newest
  }
  const calls = {
    read: () => subject.read().then((value) => see('read', value)),
    write: (value = ++written) => subject.write(value).then(() => see('write', value)),
  }
  await subject.write(0)
  await subject.read()
  await subject.listen((value) => see('event', value))
  const groups = step.times(4, 6, () => step.times(2, 5, () => step.pick('read', 'write')))
  for (const [at, kinds] of groups.entries()) {
    order = []
    isOutdated = false
    await Promise.all(kinds.map((kind) => calls[kind]()))
    await step.stage.until(() => reported === written)
    const label = `#${at} ${kinds.join(', ')}`
    // In real time, the order also depends on which txns arrive together.
    if (step.stage.isVirtual) step.seen.set(`order of ${label}`, order)
    step.seen.set(`outdated read in ${label}`, isOutdated)
  }
}

export function storeOrder(step: Step): Promise<void> {
  const own = step.stage.shared.store<number>(step.name)
  return recordOrder(step, {
    read: () => own.get('a'),
    write: (value) => own.set('a', value),
    listen: (onEvent) => own.onChange(({ value }) => onEvent(value)),
  })
}

export async function settingsOrder(step: Step): Promise<void> {
  const load = () => step.stage.shared.settings(step.name, { initial: 0 })
  const own = await load()
  await recordOrder(step, {
    read: async () => (await load()).value,
    write: (value) => own.set(value),
    listen: (onEvent) => own.onChange(onEvent),
  })
}

export async function configOrder(step: Step): Promise<void> {
  await using own = new step.stage.recipes.Config(step.stage.shared.zk, `/${step.name}`, {
    initial: 0,
    validate: Number,
  })
  await recordOrder(step, {
    read: () => own.ready(),
    readsAfterSync: true,
    write: (value) => own.set(value),
    listen: (onEvent) => own.on('change', onEvent),
  })
}

export async function znodeOrder(step: Step): Promise<void> {
  const { zk } = step.stage.shared
  const path = await zk.create(`/${step.name}`)
  let events = 0
  await recordOrder(step, {
    read: async () => String((await zk.getData(path)).data),
    write: (value) => zk.setData(path, String(value)),
    listen: (onEvent) => zk.addWatch(path, 'persistent', () => onEvent(++events)),
  })
}

/** Each round writes to a store while it is read, and then to one of the other recipes. */
export async function crossOrder(step: Step): Promise<void> {
  const { shared, recipes, isVirtual } = step.stage
  const [store, other] = [shared.store(step.name), shared.store(`${step.name}-other`)]
  const topic = shared.topic(step.name)
  const settings = await shared.settings(step.name, { initial: 0 })
  const path = await shared.zk.create(`/${step.name}`)
  await using cache = await new recipes.Cache(shared.zk, path).ready()
  let order: string[] = []
  let count = 0
  const see = (name: string) => () => void order.push(name)
  await Promise.all([store.set('a', 0), other.set('a', 0)])
  store.onChange(see('store'))
  other.onChange(see('other store'))
  settings.onChange(see('settings'))
  cache.on('change', see('cache'))
  await topic.subscribe(see('message')).ready()
  const writes = {
    message: () => topic.publish(1),
    lock: () => shared.lock(step.name, see('lock')),
    'other store': () => other.set('a', ++count),
    settings: () => settings.set(++count),
    cache: () => shared.zk.setData(path, String(++count)),
  }
  for (const [name, write] of Object.entries(writes)) {
    const first: unknown[] = []
    for (let round = 0; round < 5; round += 1) {
      order = []
      await Promise.all([store.get('a'), store.set('a', ++count), store.get('b'), write()])
      await step.stage.until(() => order.length === 2)
      first.push(order[0])
    }
    // In real time, the order also depends on which txns arrive together.
    if (isVirtual) step.seen.set(`first of a store and ${name}`, first)
    else if (name === 'message' || name === 'lock')
      step.seen.set(`${name} usually overtakes`, first.filter((each) => each === name).length > 2)
  }
}
