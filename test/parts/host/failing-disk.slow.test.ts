/**
 * A disk with errors. The replica loads it again, and each write of its sessions is settled once,
 * with its actual outcome. If the errors continue, the replica never writes, leads or answers
 * again, and the other members continue.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { systemClock } from '../../../lib/shell/time/system-clock.js'
import { Host } from '../../../lib/shell/host/host.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import type { Recovered } from '../../../lib/core/replica/load.js'
import { DEFAULT_BOUNDS } from '../../../lib/core/replica/options.js'
import type { ViewInput } from '../../../lib/core/replica/view-message.js'
import type { DiskRetry } from '../../../lib/app/session/handle.js'
import type { ReplicaHandle, Session } from '../../../lib/app/session/session.js'
import { View } from '../../../lib/app/view/view.js'
import { MemoryDisk, MemoryStorage } from '../storage/memory-storage.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import type { StorageErrorCode } from '../../../lib/shell/storage/storage-error.js'
import type { Storage } from '../../../lib/shell/storage/storage.js'
import type { ZnodeRecord } from '../../../lib/core/tree/record.js'
import { LocalNetwork, LocalTransport } from '../transport/local-transport.js'
import { DEFAULT_TIMING } from '../../../lib/core/zab/options.js'

/** A short timeout, because some tests wait until a silent member is noticed. */
const TIMING = {
  ...DEFAULT_TIMING,
  tickMs: 20,
  silenceMs: 60_000,
  finalizeMs: 20,
  notificationMs: 20,
}
/** With these limits, every load from the disk reads a snapshot. */
const BOUNDS = { ...DEFAULT_BOUNDS, logBytesBeforeSnapshot: 300, logBytesRetained: 0 }
/** A limit only for tests that hang. */
const PATIENCE_MS = 60_000
const VIEW = 0
const DATA = 'x'.repeat(1000)
/** One more than the number of attempts after which a replica gives up. */
const REFUSALS = 7

type Operation = 'open' | 'read' | 'write' | 'maintain'

/** The faults of a disk. They apply to every storage that is opened on it. */
class Trouble {
  /** The number of times that each operation will still fail. */
  readonly left: Record<Operation, number> = { open: 0, read: 0, write: 0, maintain: 0 }
  /** The number of writes that succeed before the first one that fails. */
  goodWrites = 0
  /** True if a failed write is on the disk anyway, as is possible after a failed fsync. */
  isWritten = false
  /** The number of reads that will return wrong rows. */
  wrongReads = 0
  /** Called each time when the disk is opened. */
  onOpen: () => void = () => undefined
  code: StorageErrorCode = 'STORAGE'

  refuse(operation: Operation): void {
    if (this.left[operation] === 0) return
    if (operation === 'write' && this.goodWrites > 0) {
      this.goodWrites -= 1
      return
    }
    this.left[operation] -= 1
    throw new StorageError(this.code, `EIO: cannot ${operation}`)
  }
}

class TroubledStorage implements Storage {
  readonly #storage: Storage
  readonly #trouble: Trouble
  #isOver = false

  constructor(storage: Storage, trouble: Trouble) {
    this.#storage = storage
    this.#trouble = trouble
  }

  get bytes(): number {
    return this.#storage.bytes
  }

  get failed(): StorageError | undefined {
    return this.#storage.failed
  }

  open(): Recovered {
    this.#trouble.refuse('open')
    this.#trouble.onOpen()
    const recovered = this.#storage.open()
    const { snapshot } = recovered
    return snapshot === undefined
      ? recovered
      : { ...recovered, snapshot: { ...snapshot, nodes: this.#read(snapshot.nodes) } }
  }

  write(writes: readonly Write[]): void {
    if (this.#isOver) throw new Error('a storage was written after it had failed')
    try {
      this.#trouble.refuse('write')
    } catch (error) {
      this.#isOver = true
      if (this.#trouble.isWritten) this.#storage.write(writes)
      throw error
    }
    this.#storage.write(writes)
  }

  maintain(budgetMs: number): boolean {
    this.#trouble.refuse('maintain')
    return this.#storage.maintain(budgetMs)
  }

  close(): void {
    this.#storage.close()
  }

  *#read(batches: Iterable<readonly ZnodeRecord[]>): Generator<readonly ZnodeRecord[]> {
    this.#trouble.refuse('read')
    const isWrong = this.#trouble.wrongReads > 0
    if (isWrong) this.#trouble.wrongReads -= 1
    for (const batch of batches)
      yield isWrong ? batch.map((row) => ({ ...row, version: row.version + 1 })) : batch
  }
}

/** One replica of an ensemble in memory, with its View. */
class Member {
  readonly id: number
  readonly disk = new MemoryDisk()
  readonly trouble = new Trouble()
  readonly failures: string[] = []
  readonly retries: DiskRetry[] = []
  onRetry: (retry: DiskRetry) => void = () => undefined
  released = 0
  /** Returns its identity in handshakes. */
  told: () => unknown = () => undefined
  readonly view: View
  readonly #host: Host
  #give: (inputs: readonly ViewInput[]) => void = () => undefined

  constructor(id: number, size: number, network: LocalNetwork) {
    this.id = id
    const voterIds = Array.from({ length: size }, (_, index) => index + 1)
    const random = new Random(id)
    const create = (): Storage => {
      const identity = { replicaId: id, voterIds }
      const memory = new MemoryStorage(this.disk, identity, () => random.uint32())
      return new TroubledStorage(memory, this.trouble)
    }
    const storage = create()
    this.#host = new Host({
      replica: { id, voterIds, process: undefined, timing: TIMING, bounds: BOUNDS },
      place: { address: undefined },
      status: () => undefined,
      random,
      storage: create,
      releaseSlot: () => (this.released += 1),
      opened: { storage, recovered: storage.open() },
      transport: (context) => {
        this.told = context.identity
        return new LocalTransport({ ...context, network })
      },
      onVoters: (voters) => voters,
      toView: (_, inputs) => this.#give(inputs),
      failed: (code, reason) => this.failures.push(`${code} ${reason}`),
    })
    this.view = new View({
      clock: systemClock,
      port: {
        send: (outputs) => this.#host.onView(VIEW, outputs),
        receive: (handler) => (this.#give = handler),
        close: () => undefined,
      },
      onRetry: (retry) => {
        this.retries.push(retry)
        this.onRetry(retry)
      },
    })
  }

  async start(t: ExecutionContext): Promise<void> {
    t.teardown(() => this.close())
    await this.#host.start()
    this.#host.attachView(VIEW)
  }

  async close(): Promise<void> {
    this.view.close()
    await this.#host.close()
  }

  open(timeout?: number): Promise<Session> {
    return this.view.openSession({ timeout }, { replica: {} as ReplicaHandle })
  }

  get role(): string {
    return this.view.status().role
  }

  /** The numbers of the reported attempts, in order. */
  get attempts(): number[] {
    return this.retries.map(({ attempt }) => attempt)
  }
}

function standStill(ms: number): void {
  const end = performance.now() + ms
  while (performance.now() < end);
}

async function eventually(isTrue: () => boolean): Promise<void> {
  while (!isTrue()) {
    await new Promise((resolve) => {
      setTimeout(resolve, 5)
    })
  }
}

/** Makes several writes one after the other. Rejects with the first error. */
async function write(session: Session, count: number): Promise<void> {
  for (let n = 0; n < count; n += 1) await session.create('/n-', DATA, { sequential: true })
}

async function hasSnapshot(member: Member, session: Session): Promise<void> {
  while (member.disk.contents?.snapshot === undefined) await session.setData('/', DATA)
}

async function startAlone(t: ExecutionContext): Promise<{ member: Member; session: Session }> {
  t.timeout(PATIENCE_MS)
  const member = new Member(1, 1, new LocalNetwork())
  await member.start(t)
  return { member, session: await member.open() }
}

/** Checks that every write took effect once: the sequence numbers have no gap and no repetition. */
function hasWritten(t: ExecutionContext, session: Session, count: number): void {
  const { children } = session.getChildrenSync('/')
  const names = Array.from({ length: count }, (_, n) => `n-${String(n).padStart(10, '0')}`)
  t.deepEqual(children.filter((name) => name !== 'zookeeper').toSorted(), names)
}

for (const isWritten of [false, true]) {
  for (let goodWrites = 0; goodWrites <= 5; goodWrites += 1) {
    const what = isWritten ? 'a write that is there all the same' : 'a write'
    test(`a disk that refuses ${what} after ${goodWrites} good ones costs its sessions nothing`, async (t) => {
      const { member, session } = await startAlone(t)
      const { id } = session
      const told = member.told()
      Object.assign(member.trouble, { isWritten, goodWrites })
      member.trouble.left.write = 1
      await Promise.all([write(session, 8), write(session, 8)])
      hasWritten(t, session, 16)
      t.deepEqual([session.id, session.state, session.alive], [id, 'connected', true])
      t.deepEqual(member.attempts, [1])
      t.regex(String(member.retries[0]?.error), /EIO: cannot write/)
      t.is(member.released, 0, 'the slot was held all the time')
      // With another identity, peers would take the database for an old copy.
      t.deepEqual(member.told(), told)
    })
  }
}

for (const operation of ['open', 'read', 'write', 'maintain'] as const) {
  test(`a replica recovers when its disk fails to ${operation} three times in a row`, async (t) => {
    const { member, session } = await startAlone(t)
    await write(session, 4)
    await hasSnapshot(member, session)
    member.trouble.left[operation] = 3
    member.trouble.left.write ||= 1
    await write(session, 4)
    // Maintenance runs in the background.
    await eventually(() => member.trouble.left[operation] === 0 && session.state === 'connected')
    await write(session, 4)
    hasWritten(t, session, 12)
    t.deepEqual(member.failures, [])
    t.deepEqual(
      member.attempts,
      member.attempts.map((_, index) => index + 1),
    )
    t.true(member.attempts.length >= 3)
  })

  test(`a replica stops when its disk keeps failing to ${operation}`, async (t) => {
    const { member, session } = await startAlone(t)
    await write(session, 4)
    await hasSnapshot(member, session)
    member.trouble.left[operation] = Infinity
    member.trouble.left.write ||= 1
    const pending = write(session, Infinity)
    await t.throwsAsync(pending, { code: 'OUTCOME_UNKNOWN' })
    t.deepEqual(member.failures, [`STORAGE EIO: cannot ${operation}`])
    t.deepEqual(
      member.retries.map(({ delayMs }) => delayMs),
      [100, 200, 400, 800, 1600, 3200],
    )
    t.is(session.state, 'failed')
    t.false(session.alive)
    await t.throwsAsync(session.create('/own'), { code: 'REPLICA_FAILED' })
    t.is(member.released, 1)
    t.false(member.disk.isOpen)
  })
}

test('a disk that fails again before its replica has started is tried again', async (t) => {
  const { member, session } = await startAlone(t)
  await write(session, 4)
  await hasSnapshot(member, session)
  const { trouble } = member
  trouble.left.write = 1
  trouble.wrongReads = 1
  trouble.onOpen = () => {
    // A wrong read causes another load. If the thread was blocked, maintenance may come before the
    // next tick.
    if (trouble.wrongReads > 0) return
    trouble.onOpen = () => undefined
    trouble.left.maintain = 1
    process.nextTick(() => standStill(50))
  }
  await write(session, 4)
  hasWritten(t, session, 8)
  t.is(trouble.left.maintain, 0)
  t.deepEqual(member.failures, [])
  t.deepEqual(member.attempts, [1, 2])
})

test('a permanent error ends a replica at once', async (t) => {
  const { member, session } = await startAlone(t)
  member.trouble.left.write = 1
  member.trouble.code = 'DAMAGED'
  await t.throwsAsync(write(session, 1), { code: 'OUTCOME_UNKNOWN' })
  t.deepEqual(member.failures, ['DAMAGED EIO: cannot write'])
  t.deepEqual(member.retries, [])
})

test('a session is not alive for longer than its timeout while its replica waits for its disk', async (t) => {
  const { member } = await startAlone(t)
  const session = await member.open(500)
  const told: string[] = []
  session.on('lapse', () => told.push('lapse'))
  member.onRetry = ({ attempt }) => told.push(`attempt ${attempt}`)
  // If the thread was blocked, the lease may have lapsed before.
  await eventually(() => session.alive)
  told.length = 0
  member.trouble.left.write = Infinity
  const pending = t.throwsAsync(write(session, 1))
  await eventually(() => told.includes('attempt 5'))
  t.true(told.indexOf('lapse') < told.indexOf('attempt 5'), told.join())
  t.true(told.includes('lapse'))
  await member.close()
  await pending
})

test('a replica can be closed while it waits for its disk', async (t) => {
  const { member, session } = await startAlone(t)
  member.trouble.left.write = Infinity
  const pending = write(session, 1)
  await eventually(() => member.retries.length > 0)
  await Promise.all([t.throwsAsync(pending, { code: 'OUTCOME_UNKNOWN' }), member.close()])
  t.false(member.disk.isOpen)
  t.is(member.released, 1)
  t.deepEqual(member.failures, [])
})

for (const whose of ['leading', 'following'] as const) {
  test(`when the disk of a ${whose} replica refuses, the others answer on, and it comes back or is out`, async (t) => {
    // ZOOKEEPER-2247, 602: a leader that could not write its log any more continued to lead, and
    // every write hung.
    t.timeout(PATIENCE_MS)
    const network = new LocalNetwork()
    const members = [1, 2, 3].map((id) => new Member(id, 3, network))
    await Promise.all(members.map((member) => member.start(t)))
    const sessions = await Promise.all(members.map((member) => member.open()))
    await eventually(() => members.some(({ role }) => role === whose))
    const broken = members.find(({ role }) => role === whose) ?? members[0]!
    const others = members.filter((member) => member !== broken)
    const own = sessions[members.indexOf(broken)]!
    const session = sessions[members.indexOf(others[0]!)]!

    broken.trouble.left.write = 2
    await Promise.all([write(session, 5), write(own, 5)])
    await eventually(() => broken.trouble.left.write === 0 && own.state === 'connected')
    await own.sync()
    hasWritten(t, own, 10)

    broken.trouble.left.write = REFUSALS
    await write(session, 1)
    await eventually(() => broken.failures.length > 0)
    await write(session, 1)
    hasWritten(t, session, 12)
    t.is(broken.released, 1)
    t.is(own.state, 'failed')
    t.true(others.some(({ role }) => role === 'leading'))
  })
}
