// The simulated network by itself: what arrives at each end of a link, and when, under each fault.
import test from 'ava'
import { Network } from '../../../lib/testing/network.js'
import type { Endpoint } from '../../../lib/testing/network.js'
import { Scheduler } from '../../../lib/testing/scheduler.js'

type Traits = Partial<Endpoint & { clusterId: string; empty: boolean }>

/** A message takes 10 ms, a redial 40 ms, and a delay with a limit takes half of that limit. */
class Scene {
  /** Only events with a greater probability happen. */
  draw = 0.9
  losesMessages = false
  readonly scheduler = new Scheduler()
  readonly network: Network
  readonly ends: [Endpoint, Endpoint]
  readonly heard: [string[], string[]] = [[], []]

  constructor(traits: readonly Traits[] = [], canVotersChange = false) {
    const random = {
      next: () => 0.5,
      chance: (probability: number) => this.draw < probability,
      integer: (end: number) => (this.losesMessages ? 0 : end - 1),
    }
    const options = { latencyMs: 10, throughWire: false, canVotersChange }
    this.network = new Network(this.scheduler, random as never, options)
    this.ends = [this.#end(1, traits[0]), this.#end(2, traits[1])]
  }

  send(from: number, ...kinds: string[]): void {
    for (const kind of kinds) this.network.send(this.ends[from - 1]!, 1, { kind } as never)
  }

  /** Returns what each end has heard since the last call. */
  async until(time: number): Promise<string[]> {
    await this.scheduler.runUntil(time)
    return this.heard.map((events) => events.splice(0).join(', '))
  }

  #end(id: number, traits: Traits = {}): Endpoint {
    const hear = (what: string): void =>
      void this.heard[id - 1]!.push(`${what} ${this.scheduler.now}`)
    return {
      id,
      isAlive: true,
      isLoaded: true,
      isVoter: true,
      member: () => ({ clusterId: 'a', empty: false, ...traits, replicaId: id }) as never,
      linkUp: (link, { replicaId }) => hear(`#${link} to ${replicaId}`),
      linkDown: () => hear('down'),
      message: (_, { kind }) => hear(kind),
      ...traits,
    }
  }
}

/** Runs `act` at the time 100 on a link that is up and is not dialled again. */
async function heardAfter(act: (scene: Scene) => unknown): Promise<string[]> {
  const scene = new Scene()
  scene.network.link(...scene.ends)
  await scene.until(100)
  await act(scene)
  return scene.until(2000)
}

test('a slowdown, a block or a stall delays only its own direction, until it ends', async (t) => {
  type Fault = (network: Network) => unknown
  const rows: [at100: Fault, at150: Fault | undefined, one: number, two: number][] = [
    [(n) => n.slow(1, 2, 3), undefined, 110, 130],
    [(n) => [n.slow(1, 2, 3), n.unslow(1, 2, 3)], undefined, 110, 110],
    [(n) => n.block(2, 1), (n) => n.unblock(2, 1), 160, 110],
    [(n) => [n.block(2, 1), n.block(2, 1)], (n) => n.unblockAll(), 160, 110],
    [(n) => n.stall(1, [30, 0]), undefined, 140, 110],
    [(n) => [n.stall(1, [30, 80]), n.stall(1, [80, 30])], undefined, 190, 190],
    [(n) => [n.stall(1, [80, 0]), n.block(2, 1)], (n) => n.unblock(2, 1), 190, 110],
    [(n) => [n.stall(1, [900, 0]), n.block(1, 2)], (n) => n.heal(), 160, 160],
    [(n) => [n.stall(9, [30, 30]), n.break(9), n.close({} as never, 9)], undefined, 110, 110],
  ]
  for (const [fault, repair, ...times] of rows) {
    const heard = await heardAfter((scene) => {
      fault(scene.network)
      for (const from of [1, 2]) scene.send(from, 'ack')
      scene.scheduler.at(150, () => repair?.(scene.network))
    })
    t.deepEqual(
      heard,
      times.map((time) => `ack ${time}`),
      String(fault),
    )
  }
})

test('only an urgent message overtakes another, and a healed network has no latency spikes', async (t) => {
  const rows = [
    [0.9, false, 'ack 110, commit 110, ping 110, sync 110'],
    [0.6, false, 'ping 110, ack 110, commit 110, sync 110'],
    [0, false, 'ping 310, ack 310, commit 310, sync 310'],
    [0, true, 'ping 110, ack 110, commit 110, sync 110'],
  ] as const
  for (const [draw, isHealed, expected] of rows) {
    const heard = await heardAfter((scene) => {
      if (isHealed) scene.network.heal()
      Object.assign(scene, { draw }).send(1, 'ack', 'commit', 'ping', 'sync')
    })
    t.deepEqual(heard, ['', expected])
  }
})

test('each end of a link that ends hears of it once, after the messages that were not lost', async (t) => {
  const [usual, late] = ['ack 110, down 110', 'ack 110, down 150']
  const rows: [(scene: Scene) => unknown, string, string][] = [
    [(s) => [s.network.break(1), s.network.break(1)], usual, usual],
    [(s) => [(s.losesMessages = true), s.network.break(1)], 'down 110', 'down 110'],
    [(s) => s.network.break(1, [100, 0]), late, usual],
    [(s) => s.network.break(1, [0, 100]), usual, late],
    [(s) => [s.network.break(1, [900, 900]), s.network.heal()], usual, usual],
    [(s) => [(s.draw = 0.1), s.network.break(1)], 'ack 250, down 260', 'ack 250, down 260'],
    [(s) => [1, 2].map(() => s.network.close(s.ends[0], 1)), 'down 100', usual],
    [(s) => [s.network.break(1, [0, 100]), s.network.close(s.ends[1], 1)], usual, 'down 100'],
    [(s) => s.network.remove(Object.assign(s.ends[0], { isAlive: false }), 100), '', late],
    [(s) => s.network.remove(Object.assign(s.ends[1], { isAlive: false }), 100), late, ''],
  ]
  for (const [end, ...expected] of rows) {
    const heard = await heardAfter((scene) => {
      for (const from of [1, 2]) scene.send(from, 'ack')
      end(scene)
      for (const from of [1, 2]) scene.send(from, 'commit')
    })
    t.deepEqual(heard, expected, String(end))
  }
})

test('replicas link unless both observe, one is not loaded, or they have data of two clusters', async (t) => {
  const observer = { isVoter: false }
  const rows: [Traits, Traits, isLinked: boolean, canVotersChange?: boolean][] = [
    [{}, observer, true],
    [observer, observer, false],
    [observer, observer, true, true],
    [{}, { isLoaded: false }, false],
    [{}, { clusterId: 'b' }, false],
    [{}, { clusterId: '' }, true],
    [{}, { clusterId: 'b', empty: true }, true],
  ]
  for (const [one, other, isLinked, canVotersChange] of rows)
    for (const traits of [
      [one, other],
      [other, one],
    ]) {
      const scene = new Scene(traits, canVotersChange)
      for (const end of scene.ends) scene.network.add(end)
      t.deepEqual(await scene.until(200), isLinked ? ['#1 to 2 50', '#1 to 1 50'] : ['', ''])
    }
})

test('a broken link is dialled again when both directions work, until a process has ended', async (t) => {
  const scene = new Scene()
  const { network, ends } = scene
  const links = (): unknown[] => [network.whole, ...ends.map((end) => network.linksOf(end))]
  for (const end of [...ends, ends[0]]) network.add(end)
  await scene.until(100)
  t.deepEqual(links(), [[{ number: 1, members: [2, 1] }], [1], [1]])
  network.break(1, [900, 0])
  t.deepEqual(await scene.until(120), ['down 110', ''])
  t.deepEqual(links(), [[], [], [1]])
  network.block(1, 2)
  await scene.until(150)
  network.unblock(1, 2)
  network.block(2, 1)
  await scene.until(200)
  network.unblock(2, 1)
  t.deepEqual(await scene.until(600), ['#2 to 2 230', '#2 to 1 230, down 550'])
  network.heal()
  network.break(2)
  await scene.until(607)
  // Nobody hears of a link whose handshake is lost.
  scene.losesMessages = true
  network.remove(ends[0], 0)
  t.deepEqual(await scene.until(900), ['down 610', 'down 610'])
  t.deepEqual(links(), [[], [], []])
})
