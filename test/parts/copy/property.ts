/**
 * The guarantees of a client's copy, checked against every state that the ensemble has had. Mirrors
 * come and go, while a replica writes in bursts and the client loses connections and sessions.
 */
import { deepStrictEqual, equal, ok } from 'node:assert/strict'
import type { Extent, Mirror } from '../../../lib/app/session/state/mirror.js'
import type { CopiedTree, Stat } from '../../../lib/client/copy/copied-tree.js'
import { Random } from '../../../lib/core/base/random.js'
import { op } from '../../../lib/index.js'
import type { Op, Session, WatchEvent } from '../../../lib/index.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { Gateways } from '../../simulation/clients/gateways.js'
import { Copier } from './copier.js'

const EXTENTS: readonly Extent[] = ['znode', 'children', 'subtree', 'atomicSubtree']
const NAMES = ['a', 'b', 'c']
const PATHS = [
  '/t',
  ...NAMES.flatMap((one) => ['', '/a', '/b', '/a/a'].map((end) => `/t/${one}${end}`)),
]
/** Stands for a child of which only the name is known. */
const NAMED = 'named'

/** The czxid, mzxid and data of each znode. */
type State = Map<string, string>

interface Reader {
  stat(path: string): Stat | undefined
  text(path: string): string
  names(path: string): string[]
}

function readerOfCopy(tree: CopiedTree): Reader {
  return {
    stat: (path) => tree.find(path, path)?.stat,
    text: (path) => Buffer.from(tree.existing(path, path).data ?? []).toString(),
    names: (path) => tree.children(path, path).children,
  }
}

function readerOfReplica(session: Session): Reader {
  return {
    stat: (path) => session.existsSync(path) ?? undefined,
    text: (path) => session.getDataSync(path, { encoding: 'utf8' }).data,
    names: (path) => session.getChildrenSync(path).children,
  }
}

function stateOf(reader: Reader, root: string, extent: Extent): State {
  const state: State = new Map()
  const paths = [root]
  for (const path of paths) {
    const stat = reader.stat(path)
    ok(stat !== undefined || path === root, `${path} is listed and missing`)
    if (stat === undefined) continue
    state.set(path, `${stat.czxid} ${stat.mzxid} ${reader.text(path)}`)
    if (extent === 'znode') continue
    const children = reader.names(path).map((name) => `${path}/${name}`)
    equal(stat.numChildren, children.length, `numChildren of ${path}`)
    if (extent !== 'children') paths.push(...children)
    else for (const child of children) state.set(child, NAMED)
  }
  return state
}

/** One mirror, and what it has shown. */
class Observer {
  readonly path: string
  readonly extent: Extent
  readonly mirror: Mirror
  /** Each state, and the zxid that it must have reached. */
  readonly shown: { state: State; since: number; isExact: boolean }[] = []
  readonly #reader: Reader
  /** The state at the last check, and the events since. */
  #told: State | undefined
  #events: WatchEvent[] = []
  #zxid = 0
  #stats = new Map<string, { stat: Stat; names: string }>()

  constructor({ copy }: Copier, path: string, extent: Extent) {
    this.path = path
    this.extent = extent
    this.#reader = readerOfCopy(copy.tree)
    this.mirror = copy.mirror(path, extent, { onEvent: (event) => this.#events.push(event) })
  }

  look(since: number): void {
    if (!this.mirror.isLoaded) return
    const state = stateOf(this.#reader, this.path, this.extent)
    this.shown.push({
      state,
      since,
      isExact: this.extent === 'atomicSubtree' && this.mirror.isExact,
    })
    if (this.#told !== undefined) this.#checkEvents(this.#told, state)
    this.#checkStats(state)
    this.#told = state
    this.#zxid = this.#events.at(-1)?.zxid ?? this.#zxid
    this.#events = []
  }

  #checkEvents(before: State, after: State): void {
    const exists = new Set(before.keys())
    for (const { type, path, zxid } of this.#events) {
      ok(zxid > this.#zxid, 'the zxid of events must grow')
      if (type !== 'NodeCreated' && type !== 'NodeDeleted') continue
      equal(exists.delete(path), type === 'NodeDeleted', `${type} ${path} does not fit`)
      if (type === 'NodeCreated') exists.add(path)
    }
    deepStrictEqual(exists, new Set(after.keys()))
    for (const [path, value] of after) {
      const isTold = this.#events.some(
        (one) => one.path === path && one.type !== 'NodeChildrenChanged',
      )
      ok(isTold || value === before.get(path), `${path} has changed without an event`)
    }
  }

  #checkStats(state: State): void {
    for (const [path, value] of state) {
      const stat = value === NAMED ? undefined : this.#reader.stat(path)
      if (stat === undefined) continue
      const names = this.extent === 'znode' ? '' : this.#reader.names(path).sort().join()
      const before = this.#stats.get(path)
      this.#stats.set(path, { stat, names })
      if (before === undefined) continue
      ok(stat.mzxid >= before.stat.mzxid, `${path} went back`)
      const isEqual = JSON.stringify(stat) === JSON.stringify(before.stat)
      if (this.#events.length === 0 && isEqual) ok(stat === before.stat, `${path} has a new Stat`)
      if (stat.czxid === before.stat.czxid && names !== before.names)
        ok(stat !== before.stat, `the names of ${path} have changed, and its Stat has not`)
    }
  }
}

class Trial {
  readonly #world: Ensemble
  readonly #session: Session
  readonly #dice: Random
  readonly #copier: Copier
  /** Every state of the ensemble, with the zxid from which it held. */
  readonly #history: { zxid: number; state: State }[] = [{ zxid: 0, state: new Map() }]
  readonly #open = new Set<Observer>()
  readonly #all: Observer[] = []
  #failure: unknown

  constructor(world: Ensemble, session: Session) {
    this.#world = world
    this.#session = session
    this.#dice = new Random(world.seed)
    this.#copier = new Copier(new Gateways(world))
  }

  async run(steps: number): Promise<number> {
    const replica = readerOfReplica(this.#session)
    await this.#session.addWatch('/t', 'persistentRecursive', ({ zxid }) => {
      this.#history.push({ zxid, state: stateOf(replica, '/t', 'subtree') })
    })
    for (let step = 0; step < steps && this.#failure === undefined; step++) {
      this.#step(step)
      await this.#world.advance(this.#dice.pick([0.1, 0.3, 1, 1, 8]))
      this.#look(this.#open, 0)
    }
    if (this.#failure !== undefined) throw this.#failure
    await this.#session.sync()
    await this.#copier.current()
    await this.#world.advance(50)
    for (const observer of this.#open) this.#checkSettled(observer, replica)
    for (const { mirror } of this.#open) mirror.release()
    equal(this.#copier.copy.size + this.#copier.watches, 0, 'something is left behind')
    for (const observer of this.#all) this.#checkHistory(observer)
    return this.#all.reduce((sum, { shown }) => sum + shown.length, 0)
  }

  #step(step: number): void {
    const dice = this.#dice
    const copier = this.#copier
    for (let count = dice.integer(4); count > 0; count--)
      this.#session.multi(this.#operations(`${step}.${count}`)).catch(() => undefined)
    if (dice.chance(0.1) && this.#open.size < 5) {
      const path = dice.pick(['/t', '/t/a', dice.pick(PATHS)])
      const observer = new Observer(copier, path, dice.pick(EXTENTS))
      this.#all.push(observer)
      this.#open.add(observer)
    }
    for (const observer of this.#open) {
      if (dice.chance(0.03) && this.#open.delete(observer)) observer.mirror.release()
    }
    const earlier = [...this.#open]
    if (dice.chance(0.3)) copier.sync((zxid) => zxid !== undefined && this.#look(earlier, zxid))
    if (dice.chance(0.02)) copier.machine.delayMs = { up: dice.integer(3), down: dice.integer(3) }
    if (dice.chance(0.01)) copier.machine.cut()
    if (dice.chance(0.003)) copier.renew()
    if (dice.chance(0.01)) copier.copy.invalidateAll()
    if (dice.chance(0.01))
      copier.refuses.read = dice.chance(0.3) ? ({ kind }) => kind === 'multiRead' : () => false
  }

  #operations(text: string): Op[] {
    const dice = this.#dice
    const there = stateOf(readerOfReplica(this.#session), '/t', 'subtree')
    const path = dice.pick(PATHS)
    const below = [...there.keys()].filter((other) => `${other}/`.startsWith(`${path}/`))
    const deletions = below.toReversed().map((other) => op.delete(other))
    if (!there.has('/t')) return [op.create('/t', text)]
    if (!there.has(path)) return [op.create(path, text)]
    const kind = dice.integer(path === '/t' ? 12 : 5)
    if (kind === 0) return deletions
    if (kind === 1)
      return [...deletions, ...below.slice(0, 3).map((other) => op.create(other, text))]
    return [path, dice.pick([...there.keys()])].map((other) => op.setData(other, text))
  }

  #look(observers: Iterable<Observer>, since: number): void {
    try {
      for (const observer of observers) {
        if (!this.#open.has(observer)) continue
        ok(since === 0 || observer.mirror.isLoaded, 'whenCurrent must wait for the loading')
        observer.look(since)
      }
    } catch (error) {
      this.#failure ??= error
    }
  }

  #checkSettled({ path, extent, mirror }: Observer, replica: Reader): void {
    const copy = readerOfCopy(this.#copier.copy.tree)
    const state = stateOf(copy, path, extent)
    ok(mirror.isExact)
    deepStrictEqual(state, stateOf(replica, path, extent))
    for (const [at, value] of state) {
      if (value !== NAMED) deepStrictEqual(copy.stat(at), replica.stat(at))
    }
  }

  #checkHistory({ path: root, extent, shown }: Observer): void {
    const depthMax = { znode: 0, children: 1, subtree: 9, atomicSubtree: 9 }[extent]
    const depthOf = (path: string): number => path.split('/').length - root.split('/').length
    const paths = PATHS.filter(
      (path) => `${path}/`.startsWith(`${root}/`) && depthOf(path) <= depthMax,
    )
    let first = 0
    for (const { state, since, isExact } of shown) {
      while ((this.#history[first + 1]?.zxid ?? Infinity) <= since) first += 1
      const fits = (path: string, real: State): boolean =>
        state.get(path) === NAMED ? real.has(path) : state.get(path) === real.get(path)
      for (const group of isExact ? [paths] : paths.map((path) => [path])) {
        const isReal = this.#history.some(
          (real, index) => index >= first && group.every((path) => fits(path, real.state)),
        )
        ok(isReal, `${extent} ${root}: ${group.join()} had no such state since zxid ${since}`)
      }
    }
  }
}

/** @returns The number of states that were checked. */
export async function checkCopy(seed: number, steps: number): Promise<number> {
  const world = await ensemble({ seed, size: seed % 2 === 0 ? 3 : 1 })
  try {
    return await new Trial(world, await world.join(1)).run(steps)
  } catch (cause) {
    throw new Error(`seed ${seed}: ${String(cause)}`, { cause })
  } finally {
    await world.close()
  }
}
