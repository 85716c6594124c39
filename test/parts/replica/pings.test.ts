/** Pings, and the heartbeats of sessions with the shortest timeout. */
import test from 'ava'
import type { SessionId } from '../../../lib/core/protocol/request.js'
import { Lease, SESSION_TIMEOUT_MS_MIN } from '../../../lib/app/api/lease.js'
import { heartbeatIntervalMs } from '../../../lib/core/base/time-budget.js'
import { Cluster } from './cluster.js'

/** The owner of a session, whose newest heartbeat reaches the leader only after each pong. */
class Owner {
  readonly #cluster: Cluster
  readonly #id: number
  readonly #session: SessionId
  readonly #lease = new Lease(SESSION_TIMEOUT_MS_MIN)
  readonly #sent: number[] = []
  #pongs: number
  #inputs = 0

  constructor(cluster: Cluster, id: number) {
    this.#cluster = cluster
    this.#id = id
    this.#pongs = this.#countPongs()
    this.#session = cluster.openSession(id, 1, SESSION_TIMEOUT_MS_MIN)
    this.#lease.confirm({ mono: cluster.now, wall: cluster.now })
  }

  /** Lets time pass. Returns for how many ms the session was not alive. */
  run(ms: number): number {
    let lapsedMs = 0
    for (let passed = 0; passed < ms; passed += 1) {
      const { now } = this.#cluster
      const due = (this.#sent.at(-1) ?? -Infinity) + heartbeatIntervalMs(SESSION_TIMEOUT_MS_MIN)
      if (now >= due) this.#sent.push(now)
      this.#cluster.run(1)
      this.#pass()
      this.#confirm()
      if (!this.#lease.alive(now, now)) lapsedMs += 1
    }
    return lapsedMs
  }

  get isKnown(): boolean {
    return this.#cluster.leader?.replica?.loaded?.tree.sessions.has(this.#session) === true
  }

  #pass(): void {
    const pongs = this.#countPongs()
    if (pongs === this.#pongs) return
    this.#pongs = pongs
    const heartbeat = this.#sent.length
    this.#cluster.output(this.#id, { kind: 'heartbeat', heartbeat, sessions: [this.#session] })
  }

  #confirm(): void {
    const { inputs } = this.#cluster.node(this.#id)
    for (const input of inputs.slice(this.#inputs)) {
      if (input.kind !== 'lease') continue
      const sent = this.#sent[(input.sessions[0]?.[1] ?? 0) - 1]
      if (sent !== undefined) this.#lease.confirm({ mono: sent, wall: sent })
    }
    this.#inputs = inputs.length
  }

  #countPongs(): number {
    const { effects } = this.#cluster.node(this.#id)
    return effects.filter((each) => each.kind === 'send' && each.message.kind === 'pong').length
  }
}

function idle(): { cluster: Cluster; follower: number } {
  const cluster = new Cluster(3)
  cluster.start(1, 2, 3)
  cluster.run(5000)
  const follower = cluster.nodes.find((node) => node !== cluster.leader)?.id ?? 0
  return { cluster, follower }
}

test('a session with a short timeout that opens in an idle ensemble stays alive', (t) => {
  for (let phaseMs = 0; phaseMs < 500; phaseMs += 50) {
    const { cluster, follower } = idle()
    cluster.run(phaseMs)
    const owner = new Owner(cluster, follower)
    t.is(owner.run(3000), 0, `${phaseMs} ms after a ping`)
  }
})

test('a session with a short timeout is alive again soon after a new leader is established', (t) => {
  for (let phaseMs = 0; phaseMs < 500; phaseMs += 50) {
    const { cluster, follower } = idle()
    const owner = new Owner(cluster, follower)
    owner.run(1000)
    // The elected member is not established yet, because it waits for a quorum.
    const leader = cluster.leader?.id ?? 0
    const elected = Math.max(...cluster.nodes.map(({ id }) => id).filter((id) => id !== leader))
    cluster.hold(elected)
    cluster.kill(leader)
    const leads = (): boolean => cluster.node(elected).replica?.status?.role === 'leading'
    while (!cluster.releaseUntil(elected, leads)) owner.run(1)
    owner.run(phaseMs)
    cluster.release(elected)
    while (cluster.leader === undefined) owner.run(1)
    t.true(owner.run(1000) <= 300, `established ${phaseMs} ms after its election`)
    t.true(owner.isKnown)
  }
})

test('a leader expires no session whose heartbeat has reached it', (t) => {
  const { cluster } = idle()
  const id = cluster.leader?.id ?? 0
  const [early, late] = [cluster.openSession(id, 1, 500), cluster.openSession(id, 2, 500)]
  cluster.run(450)
  cluster.output(id, { kind: 'heartbeat', heartbeat: 1, sessions: [early] })
  cluster.run(40)
  cluster.output(id, { kind: 'heartbeat', heartbeat: 2, sessions: [late] })
  cluster.run(300)
  const sessions = cluster.leader?.replica?.loaded?.tree.sessions
  t.deepEqual([sessions?.has(early), sessions?.has(late)], [true, true])
})
