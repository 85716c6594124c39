/**
 * One client sends bursts of writes with backpressure while its connections break, and another
 * session changes the same znodes. Each write must take effect once, in its order, and get its real
 * outcome.
 */
import assert from 'node:assert/strict'
import { UNKNOWN_NUMBER } from '../../../lib/app/api/names.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import type { Random } from '../../../lib/core/base/random.js'
import { op } from '../../../lib/index.js'
import type { AnySessionId, Coordinator, Stat } from '../../../lib/index.js'

export interface Stage {
  readonly writer: Coordinator
  /** Its connection does not break. */
  readonly other: Coordinator
  readonly random: Random
  readonly bursts: number
}

interface Item {
  readonly path: string
  readonly stat: Stat<AnySessionId>
}

export interface Tally {
  readonly writes: number
  /** The sequential creates whose numbers could not be found. */
  readonly unknown: number
}

/** Both sessions must have the same empty namespace. */
export async function writeThroughLosses(stage: Stage): Promise<Tally> {
  const { other, random, bursts } = stage
  for (const path of ['/items', '/own', '/shared']) await other.create(path)
  await stage.writer.patient.sync()
  const run = new Run(stage)
  for (let burst = 0; burst < bursts; burst++) {
    const calls = Array.from({ length: 1 + random.integer(12) }, () => run.write())
    let isOver = false
    const all = Promise.all(calls).finally(() => (isOver = true))
    void all.catch(() => undefined)
    for (let step = random.integer(6); step > 0 && !isOver; step--) await run.disturb()
    await all
  }
  return run.check()
}

class Run {
  readonly #stage: Stage
  /** The writer's results and the znodes that the other session has seen, by their data. */
  readonly #told = new Map<string, Item>()
  readonly #seen = new Map<string, Item>()
  readonly #consumed = new Set<string>()
  /** The state of `/own`, which only the writer changes. */
  readonly #names = new Set<string>()
  #version = 0
  #sharedSets = 0
  #calls = 0
  #settled = 0
  #items = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  write(): Promise<void> {
    const { random } = this.#stage
    const kinds = [
      this.#put,
      this.#putMany,
      this.#toggle,
      this.#setOwn,
      this.#setShared,
      this.#read,
    ]
    return kinds[random.integer(kinds.length)]!()
  }

  /** Deletes some items, or sets the shared znode. */
  async disturb(): Promise<void> {
    const { other, random } = this.#stage
    if (random.next() < 0.3) {
      this.#sharedSets += 1
      return void (await other.setData('/shared', 'other'))
    }
    const items = await this.#look()
    const taken = items.filter(() => random.next() < 0.7)
    for (const [data] of taken) this.#consumed.add(data)
    await Promise.all(taken.map(([, { path }]) => other.delete(path)))
  }

  async check(): Promise<Tally> {
    const { other } = this.#stage
    await other.sync()
    await this.#look()
    assert.deepEqual([...this.#seen.keys()].sort(), [...this.#told.keys()].sort())
    let unknown = 0
    for (const [data, told] of this.#told) {
      const seen = this.#seen.get(data)!
      assert.deepEqual({ ...told.stat }, { ...seen.stat })
      if (told.path.endsWith(UNKNOWN_NUMBER) && this.#consumed.has(data)) unknown += 1
      else assert.equal(told.path, seen.path)
    }
    const own = await other.getChildren('/own')
    assert.deepEqual(own.children.sort(), [...this.#names].sort())
    assert.equal(own.stat.version, this.#version)
    assert.equal((await other.exists('/shared'))?.version, this.#sharedSets)
    return { writes: this.#calls, unknown }
  }

  async #look(): Promise<[string, Item][]> {
    const { other } = this.#stage
    const { children } = await other.getChildren('/items')
    const read = async (name: string): Promise<[string, Item]> => {
      const path = `/items/${name}`
      const { data, stat } = await other.getData(path, { encoding: 'utf8' })
      assert.equal(this.#seen.get(data)?.path ?? path, path, `${data} was created twice`)
      this.#seen.set(data, { path, stat })
      return [data, { path, stat }]
    }
    return Promise.all(children.map(read))
  }

  #inOrder<T>(writing: Promise<T>): Promise<T> {
    const number = this.#calls++
    return writing.finally(() => assert.equal(this.#settled++, number, 'the order of settling'))
  }

  readonly #put = async (): Promise<void> => {
    const { writer, random } = this.#stage
    const data = `item ${this.#items++}`
    const options = { sequential: true, ephemeral: random.next() < 0.5, stat: true } as const
    this.#told.set(data, await this.#inOrder(writer.patient.create('/items/a-', data, options)))
  }

  readonly #putMany = async (): Promise<void> => {
    const all = [0, 1, 2].map(() => `item ${this.#items++}`)
    const creates = all.map((data) => op.create('/items/a-', data, { sequential: true }))
    const results = await this.#inOrder(this.#stage.writer.patient.multi(creates))
    for (const [index, result] of results.entries()) this.#told.set(all[index]!, result as Item)
  }

  /** A third of these writes must fail. */
  readonly #toggle = async (): Promise<void> => {
    const { writer, random } = this.#stage
    const name = `n${random.integer(2)}`
    const [path, exists] = [`/own/${name}`, this.#names.has(name)]
    const creates = random.next() < 1 / 3 ? exists : !exists
    const expected = creates !== exists ? 'OK' : exists ? 'NODE_EXISTS' : 'NO_NODE'
    if (creates) this.#names.add(name)
    else this.#names.delete(name)
    const writing = creates ? writer.patient.create(path) : writer.patient.delete(path)
    assert.equal(await this.#inOrder<unknown>(writing).then(() => 'OK', codeOf), expected)
  }

  readonly #setOwn = async (): Promise<void> => {
    const { writer, random } = this.#stage
    const condition = random.next() < 0.5 ? this.#version : -1
    const version = ++this.#version
    const stat = await this.#inOrder(writer.patient.setData('/own', `${version}`, condition))
    assert.equal(stat.version, version)
  }

  readonly #setShared = async (): Promise<void> => {
    this.#sharedSets += 1
    const { version } = await this.#inOrder(this.#stage.writer.patient.setData('/shared', 'own'))
    assert.ok(version >= 1 && version <= this.#sharedSets)
  }

  /** A read sees the earlier writes and no later one, or rejects. */
  readonly #read = async (): Promise<void> => {
    const version = this.#version
    const found = await this.#stage.writer.exists('/own').then((stat) => stat?.version, codeOf)
    if (found !== 'CONNECTION_LOSS') assert.equal(found, version)
  }
}
