/**
 * Programs that compile with the declarations of a release. They use the forms that a new member or
 * a new type parameter breaks.
 */

const FOR_SESSIONS = `
import type { ReplicaHandle, Session, Status } from 'vivarium'
import type { Restored } from 'vivarium/admin'
import * as recipes from 'vivarium/recipes'
import { Cache, Config, ConfigSet, GroupMembership, LeaderElection, Lock, PersistentEphemeral, Queue } from 'vivarium/recipes'
import { ReadWriteLock, Semaphore, SimpleLock, schedule, shards, singleton } from 'vivarium/recipes'
declare const zk: Session
declare function use(session: Session): void

// Test doubles
class Handle implements recipes.WriteHandle {
  held = true
  token = 1
  lost = new AbortController().signal
  async release() {}
  async downgrade(): Promise<recipes.LockHandle> { return this }
  async [Symbol.asyncDispose]() {}
}
export const lock: Pick<Lock, 'acquire'> & Pick<recipes.Lockable, 'with'> = {
  acquire: async () => new Handle(),
  with: async (run) => run(new Handle()),
}
const status: Status = {
  id: 1, role: 'leading', epoch: 1, leader: 1, established: true, voter: true, voters: [1], connected: [], peers: [], adopted: [],
  clusterId: '', lastLogged: 0, lastCommitted: 0, waitingFor: undefined, lastZxid: 0, digest: 0, sessions: 0, ownSessions: 0,
  watches: 0, znodes: 0, ephemerals: 0, bytes: 0, at: 0,
}
export const replica: Pick<ReplicaHandle, 'status'> = { status: () => status }
export const restored: Restored = {
  path: '', bytes: 0, origin: { clusterId: '', voterIds: [], time: 0 }, zxid: 0, digest: 0, znodes: 0, ephemerals: 0, sessions: 0,
  clusterId: '', voterIds: [],
}
export const noSchedule: typeof schedule = (_session, name) => Promise.reject(name)
export const runOnce = (...[session, , , job]: Parameters<typeof shards>) =>
  job(AbortSignal.abort(), { shard: 0, token: 1, held: true, session })

// Types that are taken from classes
type Classes = [typeof Cache, typeof Config, typeof ConfigSet, typeof GroupMembership, typeof LeaderElection, typeof Lock,
  typeof PersistentEphemeral, typeof Queue, typeof ReadWriteLock, typeof Semaphore, typeof SimpleLock]
type Instances<T extends (new (...args: never[]) => unknown)[]> = { [At in keyof T]: InstanceType<T[At]> }
export const named = (all: Instances<Classes>): [Cache<'buffer' | 'utf8' | 'json'>, Config<unknown>, ConfigSet, GroupMembership,
  LeaderElection, Lock, PersistentEphemeral, Queue, ReadWriteLock, Semaphore, SimpleLock] => all
export const leader = (election: InstanceType<typeof LeaderElection>): number | undefined => election.leader()?.session
export const owner = (cache: InstanceType<typeof Cache>): number | undefined => cache.get('/')?.stat.ephemeralOwner
export const resumed = (set: InstanceType<typeof ConfigSet>) => set.on('resume', (session) => session.getDataSync('/'))
export const queueOf = (...args: ConstructorParameters<typeof Queue>): Queue => (use(args[0]), new Queue(...args))
export const locks: recipes.Lockable[] = [Lock, SimpleLock].map((Kind) => new Kind(zk, '/a'))
export class Mine extends Lock {}
export const instance: InstanceType<typeof Session> = zk
export const token: new (...args: any[]) => Session = null! as typeof Session

// Types that are taken from functions
export const jobs: [Parameters<typeof schedule>[3], Parameters<typeof shards>[3], Parameters<typeof singleton>[2]] = [
  (_, { session }) => session.getChildrenSync('/').children.map((name) => name),
  (_, { session }) => session.getChildrenSync('/').children.map((name) => name),
  (_, { session }) => session.getChildrenSync('/').children.map((name) => name),
]
export const options: Parameters<typeof schedule>[4] = { onError: (_, { session }) => use(session) }
export const logged = (...args: Parameters<typeof schedule>) => (use(args[0]), schedule(...args))
declare const report: recipes.ScheduledJob
void schedule.bind(null, zk)('report', '@daily', report)
void shards.bind(null, zk, 'mail')(4, (_, { session }) => use(session))
void singleton<number>(zk, 'poller', (_, { session }) => session.id)
`

const FOR_CLIENTS = `
import type { Coordinator, Session, Status } from 'vivarium'
import type { Restored } from 'vivarium/admin'
import type { Client } from 'vivarium/client'
import type * as recipes from 'vivarium/recipes'
import { Cache, Config, GroupMembership, Lock, Queue, schedule, shards, singleton } from 'vivarium/recipes'
declare const zk: Session
declare const client: Client
declare const either: Coordinator

// Members that are always set
export const names = (handle: recipes.LockHandle) => handle.session.getChildrenSync('/').children.map((name) => name)
export const sessions = (a: recipes.WriteHandle<Client>, b: recipes.GrantedLock): [Client, { session: Session }] => [a.session, b]
export const wider = (handle: recipes.LockHandle): recipes.LockHandle<Coordinator> => handle
export const numbers = (status: Status, restored: Restored): number[] =>
  [...status.stalled.map(({ id }) => id), status.bytesLimit / 2, restored.tokensAbove + 1]

// Options of the type any
export const item: Promise<string> = new Queue(zk, '/a').put('a', JSON.parse('{}'))

// Code for both kinds of session
export async function held<S extends Coordinator>(session: S, job: recipes.ScheduledJob<S>): Promise<S> {
  void schedule(session, 'a', '@daily', job)
  void shards<S>(session, 'a', 2, (_, run): S => run.session)
  const lock: Lock<S> = new Lock(session, '/a')
  return (await lock.acquire()).session
}
export class Mine<S extends Coordinator> extends Queue<S> {}
export interface Timed<S extends Coordinator> extends recipes.LockHandle<S> { since: number }
export const config: Config<string, Client> = new Config<string, Client>(client, '/a', { validate: String })
export const cache = new Cache<'utf8'>(client, '/a', { encoding: 'utf8' })

// Types that are taken from classes and functions
export const groups: InstanceType<typeof GroupMembership>[] = [new GroupMembership(zk, '/a'), new GroupMembership(client, '/a')]
export const instance: InstanceType<typeof Client> = client
export const args: ConstructorParameters<typeof Lock> = [client, '/a']
export const once = (job: Parameters<typeof singleton>[2]) => singleton(client, 'a', job)
export const daily = (job: Parameters<typeof schedule>[3]) => [client, either].map((one) => schedule(one, 'a', '@daily', job))
void shards.bind(null, client)('a', 2, (_, { session }) => session.getChildren('/').then(({ children }) => children))
void singleton<number>(client, 'a', () => 1)

// @ts-expect-error a client has no synchronous reads
void schedule(client, 'a', '@daily', (_, { session }) => session.getDataSync('/'))
// @ts-expect-error the session may be a client
void new Lock(either, '/a').with(({ session }) => session.getDataSync('/'))
// @ts-expect-error a promise is no session
void new Lock(Promise.resolve(zk), '/a')
// @ts-expect-error a promise is no session
void shards(Promise.resolve(zk), 'a', 2, () => undefined)
`

const FOR_IDS = `
import type { PutOnceOptions, PutOptions, Queue } from 'vivarium/recipes'
declare const queue: Queue
declare const plain: PutOptions
declare const once: PutOnceOptions

export const paths: Promise<string>[] = [queue.put('a'), queue.put('a', plain), queue.put('a', { key: 'k' })]
export const double: Pick<Queue, 'put'> = { put: async () => '/a' }
// @ts-expect-error a put with an id may do nothing
export const literal: Promise<string> = queue.put('a', { id: 'a' })
// @ts-expect-error a put with an id may do nothing
export const declared: Promise<string> = queue.put('a', once)
`

const FOR_MANAGING = `
import type { Archive, JobContext, JoinOptions, ListedItem, OpenOptions, PutContext, Session, Shared } from 'vivarium'
import type { Client } from 'vivarium/client'
import type * as recipes from 'vivarium/recipes'
import { Config, Store, fetchScheduleState, requestRun, schedule } from 'vivarium/recipes'
declare const zk: Session
declare const client: Client
declare const shared: Shared
declare const queue: recipes.Queue

// An archive of the program's own, with and without the signals
class Bucket implements Archive {
  async list(signal: AbortSignal) { return signal.aborted ? [] : ['a'] }
  async get(name: string) { return new TextEncoder().encode(name) }
  async create(_name: string, data: Blob) { return data.size > 0 }
  async delete() {}
}
export const streamed: Pick<Archive, 'get'> = { get: async () => (async function* () { yield new Uint8Array(1) })() }
export const calls = (archive: Archive, signal: AbortSignal): [Promise<readonly string[]>, Promise<boolean>, Promise<unknown>] =>
  [archive.list(signal), archive.create('a', new Blob([]), signal), archive.delete('a', signal)]
export const joined: JoinOptions = { dir: 'data', archive: new Bucket(), secret: 'new', acceptSecret: new Uint8Array(1) }
export const opened: OpenOptions = { archive: '/backups', acceptSecret: 'old' }

// Test doubles
export const item: ListedItem<number> = {
  value: 1, data: Buffer.alloc(0), path: '/a', id: undefined, key: undefined, priority: 0, state: 'waiting', attempts: 0,
  createdAt: undefined, dueAt: undefined, startedAt: undefined, failedAt: undefined, error: undefined, stack: undefined,
}
const put: PutContext = { queue: 'a', id: 'a', key: undefined, carrier: { traceparent: '' } }
export const job: JobContext = { ...put, attempt: 1 }
const started: recipes.StartedRun = { time: 0, startedAt: 0, byHand: false }
const ended: recipes.EndedRun = { ...started, duration: 1, error: '', stack: '' }
export const state: recipes.ScheduleState = {
  expression: '@daily', timeZone: 'UTC', processes: 1, lastTime: 0, nextTime: undefined, running: started, lastRun: ended, failures: 0,
}
export const pausable: Pick<recipes.Queue, 'pause' | 'resume' | 'isPaused' | 'runNow' | 'retryAll' | 'clear'> = {
  pause: async () => {}, resume: async () => {}, isPaused: async () => false, runNow: async () => true, retryAll: async () => 0, clear: async () => 0,
}

// Unions that a program covers completely
export const labels: Record<recipes.QueueState, string> = { waiting: '', running: '', delayed: '', dead: '' }
export function timeOf(answer: recipes.RunAnswer): number {
  switch (answer.outcome) {
    case 'started': case 'busy': return answer.time
    case 'noProcess': case 'unsupported': return 0
  }
}

// Queues
const rate: recipes.JobRate = { limit: 1, interval: 1000 }
const keepDead: recipes.KeepDead = { count: 1, age: 1000 }
const page: recipes.ListOptions = { offset: 1, timeout: 1000 }
const bulk: recipes.BulkOptions = { filter: async ({ value }) => value.length > 0, onProgress: (done, total) => void (done / total) }
export const replaced: Promise<string | undefined> = queue.put('a', { id: 'a', replace: true, attempts: 2, retryDelay: 1 })
export const found: Promise<recipes.ListedItem | undefined> = queue.get('a')
export const listed: AsyncGenerator<recipes.ListedItem, void, undefined> = queue.list('dead', page)
export const counts: Promise<number>[] = [queue.retryAll(bulk), queue.clear('delayed', bulk), queue.clear()]
void queue.consume((_, { id, key }) => void [id?.length, key?.length], { rate, keepDead })
export const details = (letter: recipes.DeadLetter): [Date | undefined, ...(string | undefined)[]] =>
  [letter.createdAt, letter.id, letter.key, letter.stack]
const mails = shared.queue<{ to: string }>('mails')
mails.work(({ to }) => to, { rate, keepDead })
export const to = async (): Promise<string | undefined> => (await mails.get('a'))?.value?.to
export const retried: Promise<number> = mails.retryAll({ filter: ({ value }) => value?.to === 'a' })
// @ts-expect-error running items cannot be cleared
void queue.clear('running')

// Schedules
void schedule(zk, 'a', '@daily', () => {}, { timeout: 1000 })
shared.schedule('a', '@daily', () => {}, { timeout: 1000 })
export const answers: Promise<recipes.RunAnswer>[] = [requestRun(zk, '/a'), requestRun(client, '/a', { timeout: 1 }), shared.requestRun('a')]
export const states: Promise<recipes.ScheduleState | undefined>[] = [fetchScheduleState(client, '/a'), shared.scheduleState('a')]

// Fields that a newer version of the program has stored
export const kept = [new Store(zk, '/a', { preserve: true }), new Config(zk, '/a', { validate: Number, preserve: true }),
  shared.store('a', { preserve: true }), shared.settings('a', { initial: { n: 1 }, preserve: true })]
`

const FOR_SHUTDOWN = `
import type { Server } from 'node:http'
import { gracefulShutdown } from 'vivarium'
import type { JoinOptions, OpenOptions, Session, Shared, ShutdownOptions } from 'vivarium'
import { ThrottlerStore } from 'vivarium/adapters/nestjs-throttler'
import type { ThrottlerRecord, ThrottlerStoreOptions } from 'vivarium/adapters/nestjs-throttler'
import type { Client } from 'vivarium/client'
import { VIVARIUM, VivariumModule } from 'vivarium/nestjs'
import type { VivariumDynamicModule, VivariumModuleAsyncOptions, VivariumModuleOptions } from 'vivarium/nestjs'
import type * as recipes from 'vivarium/recipes'
import { GroupMembership } from 'vivarium/recipes'
declare const zk: Session
declare const client: Client
declare const shared: Shared
declare const server: Server
declare const queue: recipes.Queue
declare const item: recipes.QueueItem

// Shutdown
const shutdown: ShutdownOptions = { server: [server, async () => {}], cleanup: () => 1, timeout: 1000 }
export const uninstall: (() => void)[] = [gracefulShutdown(shared, shutdown), gracefulShutdown(zk, { server }), gracefulShutdown(client),
  gracefulShutdown(Promise.resolve(shared))]
export const noShutdown: typeof gracefulShutdown = () => () => {}

// NestJS
const options: VivariumModuleOptions = { dir: 'data', shutdownTimeout: 1000 }
const factory: VivariumModuleAsyncOptions = { imports: [], inject: ['DIR'], useFactory: async (dir: string) => ({ dir }) }
export const modules: (VivariumDynamicModule | Promise<VivariumDynamicModule>)[] =
  [VivariumModule.forRoot(), VivariumModule.forRoot(options), VivariumModule.forRootAsync(factory)]
export const module: VivariumDynamicModule = { module: VivariumModule, global: true, imports: [], providers: [], exports: [VIVARIUM] }
const limits: ThrottlerStoreOptions = {}
export const storages = [new ThrottlerStore(shared, '/a', limits), new ThrottlerStore(zk, '/a'), new ThrottlerStore(client, '/a')]
const record: ThrottlerRecord = { totalHits: 1, timeToExpire: 1, isBlocked: false, timeToBlockExpire: 0 }
export const double: Pick<ThrottlerStore, 'increment'> = { increment: async () => record }
export const hit: Promise<ThrottlerRecord> = new ThrottlerStore(zk, '/a').increment('key', 1000, 10, 1000, 'default')

// New options
const pause: recipes.PauseOptions = { duration: 1000, timeout: 1000 }
export const paused: Promise<void>[] = [queue.pause(pause), shared.queue('a').pause({ duration: 1000 })]
export const restoring: [JoinOptions, OpenOptions] = [{ dir: 'data', archive: '/a', autoRestore: true }, { autoRestore: false }]
void new GroupMembership(client, '/a').join({}, { name: 'a', waitForName: true })
item.id = item.key = undefined

// Queues
import { Queue } from 'vivarium/recipes'
import type { WorkOptions } from 'vivarium'
export class Logged extends Queue {
  override async *list(state: recipes.QueueState) { yield* super.list(state) }
  override clear(state?: 'waiting' | 'delayed' | 'dead', options?: recipes.BulkOptions) { return super.clear(state, options) }
  override consume(job: recipes.Consumer, options?: recipes.ConsumeOptions) { return super.consume(job, options) }
}
export const prefixed: Pick<Shared, 'queue'> = { queue: (name, options) => shared.queue('a' + name, options) }
export const found = (one: InstanceType<typeof Queue>): Promise<recipes.ListedItem | undefined> => one.get('a')
export const delayOf = (options: WorkOptions): number | undefined => options.retryDelay
`

const FOR_RESULTS = `
import type { CompletedItem, QueueSchedule, RetryDelay, Shared, ShutdownOptions } from 'vivarium'
import type { WorkerStatus, Workers } from 'vivarium/cluster'
declare const shared: Shared
declare const workers: Workers

const reports = shared.queue<string>('a').withResults<number>()
const retryDelay: RetryDelay = (attempt) => attempt * 1000
reports.work((text, item) => (item.progress(1), text.length), { keepCompleted: { count: 1, age: 1 }, retryDelay })
export const result: Promise<number> = reports.result('a')
export const completed: AsyncIterable<CompletedItem<string | undefined, number>> = reports.list('completed')
export const changed: Promise<boolean>[] = [reports.cancel('a', { running: true }), reports.unschedule('a'),
  reports.schedule('a', { every: 1000 }, 'x', { missed: 'skip', priority: 1 })]
shared.store('a', { clone: true, consistency: 'local' }).onChange(() => {}, { key: 'a' })
export const shutdown: ShutdownOptions = { delay: 1, closeSockets: true }
export const scaled: Promise<void> = workers.scale(2)

// Test doubles
export const schedule: QueueSchedule<string> = { id: 'a', when: '* * * * *', value: '', data: Buffer.of(), timeZone: undefined, missed: 'once',
  priority: 1, key: undefined, attempts: undefined, retryDelay: undefined, nextAt: new Date(), lastAt: undefined }
export const status: WorkerStatus = { number: 1, state: 'ready', pid: 1, replica: 1, role: undefined, votes: true, leads: true, failures: 0, death: undefined }
`

const FOR_OVERLAP = `
import type { Session, Shared } from 'vivarium'
import { startWorkers } from 'vivarium/cluster'
import { GroupMembership } from 'vivarium/recipes'
declare const shared: Shared
declare const zk: Session

const reports = shared.queue<string>('a')
reports.work(() => {}, { keepCompleted: { count: 1, evict: true } })
export const changed: Promise<boolean> = reports.schedule('a', { every: 1000 }, 'x', { overlap: false })
export const workers = startWorkers({ exec: 'server.js', keepPortsOpen: true })
export const joined = new GroupMembership(zk, '/a').join('a', { leaveOnShutdown: false })
`

const FOR_FAILOVER = `
import { join, open } from 'vivarium'
import type { Running, SharedQueue } from 'vivarium'
declare const queue: SharedQueue<string>
declare const running: Running

export const handles = [queue.work(() => {})]
handles.push(running)
export const fake: Pick<SharedQueue<string>, 'work'> = { work: () => running }
const worker = queue.work(() => worker.stop())
export const opened = open({ electionTimeout: 5000 })
export const route: string | undefined = (await join({ dir: 'a', electionTimeout: 1000 })).replica.status().route
`

const FOR_WORKER_EVENTS = `
import type { FailedJobEvent, QueueWorker, Session, SharedQueue } from 'vivarium'
declare const queue: SharedQueue<string>
declare const zk: Session

export const id: string = await queue.add('a', { delay: 1 })
export const fake: Pick<SharedQueue<string>, 'add'> = { add: async () => 'id' }
const onFailed = ({ value, isDead }: FailedJobEvent<string>) => isDead && value?.length
export const worker: QueueWorker<string> = queue
  .work((_, item) => item.isLastAttempt || item.createdAt.getTime(), { coordinateFinalAttempts: true })
  .on('completed', ({ value }) => value.length)
  .on('failed', onFailed)
await zk.setQuota('/a', { hardCount: 1, reserve: true })
export const reserve: boolean | undefined = (await zk.getQuota('/a'))?.reserve
`

export const RELEASED_TYPES: Readonly<Record<string, string>> = {
  '0.1.0': FOR_SESSIONS,
  '0.2.0': FOR_CLIENTS,
  '0.3.0': FOR_IDS,
  '0.4.0': FOR_MANAGING,
  '0.5.0': FOR_SHUTDOWN,
  '0.6.0': FOR_RESULTS,
  '0.7.0': FOR_OVERLAP,
  '0.8.0': FOR_FAILOVER,
  '0.9.0': FOR_WORKER_EVENTS,
}
