/** Fills a service with each kind of data that its release has, and leaves jobs running. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Session, Shared } from '../../../lib/index.js'
import type { Queue } from '../../../lib/recipes/index.js'
import { eventually } from '../../support.js'
import { isSince } from './service-forms.js'
import { ANY_VALUE, LOGIN, POISON, YEAR_MS, limitOf, textOf } from './service-reading.js'
import type { Jobs, Release } from './service-reading.js'

const HOUR_MS = 3_600_000
const FAR_MS = 9 * YEAR_MS
const forever = (): Promise<never> => new Promise(() => {})

/** A real stack would name the paths of this machine. */
function failure(message: string): Error {
  return Object.assign(new Error(message), { stack: 'at send (mail.js:1:1)' })
}

export class Writer {
  /** The jobs that were put, by the state in which they stay. */
  readonly jobs: Jobs = {}
  readonly #release: Release
  readonly #zk: Session

  constructor(release: Release, zk: Session) {
    this.#release = release
    this.#zk = zk
  }

  /** Starts the job that two processes die with. The first of them calls only this. */
  async runPoison(isFirst: boolean): Promise<void> {
    if (!this.#has('0.2.0')) return
    const queue = this.#queue('poison')
    if (isFirst) await queue.put('poison')
    this.#note(queue, 'waiting', 'poison')
    await new Promise<void>((resolve) => void queue.consume(() => (resolve(), forever()), POISON))
  }

  async writeSample(): Promise<void> {
    await this.#writeZnodes()
    await this.#writeWaiting('jobs', false)
    await this.#writeRunning()
  }

  /** Puts a snapshot between two halves, so that a reader needs both the snapshot and the log. */
  async writeAll(): Promise<void> {
    const zk = this.#zk
    await this.#writeZnodes()
    await this.#writeWaiting('jobs', false)
    await this.#writeRecipes()
    await this.#put(this.#queue('large'), 'waiting', 'x'.repeat(2 ** 20))
    await zk.create('/filler')
    while (zk.replica.metrics().snapshotsTaken === 0)
      await zk.setData('/filler', 'x'.repeat(2 ** 20))
    await zk.delete('/filler')
    if (this.#has('0.1.0')) await this.#writeFailed()
    if (this.#has('0.2.0')) await this.#writeWaiting('temporary', true)
    if (this.#has('0.4.0')) await this.#writePausedAndLimited()
    if (this.#has('0.6.0')) await this.#writeOutcomes()
    await this.runPoison(false)
    await this.#writeRunning()
    if (this.#has('0.2.0')) await this.#writeDue()
  }

  #has(version: string): boolean {
    return isSince(this.#release.version, version)
  }

  #queue(name: string, temporary = false): Queue {
    const { Queue } = this.#release.recipes
    const hasOption = temporary && Queue.length > 2
    return Reflect.construct(Queue, [
      this.#zk,
      `/app/${name}`,
      hasOption ? { temporary } : undefined,
    ])
  }

  #note({ path }: Queue, state: keyof Jobs[string], value: string): void {
    this.jobs[path] ??= { waiting: [], delayed: [], dead: [] }
    this.jobs[path][state].push(textOf(value))
  }

  async #put(queue: Queue, state: keyof Jobs[string], value: string, options = {}): Promise<void> {
    await queue.put(value, options)
    this.#note(queue, state, value)
  }

  async #writeZnodes(): Promise<void> {
    const zk = this.#zk
    await zk.addAuth('digest', LOGIN)
    await zk.createPath('/app/znodes/text', 'first')
    await zk.setData('/app/znodes/text', 'zwölf ✓')
    await zk.create('/app/znodes/bytes', Buffer.of(0, 255))
    await zk.create('/app/znodes/private', 'secret', { acl: this.#release.main.acl.creatorAll })
    await zk.create('/app/znodes/expiring', '', { ttl: FAR_MS })
    await zk.create('/app/znodes/container', '', { container: true })
    await zk.create('/app/znodes/container/child')
    await zk.create('/app/znodes/ephemeral', '', { ephemeral: true })
    await zk.delete(await zk.create('/app/znodes/n-', '', { sequential: true }))
    await zk.create('/app/znodes/n-', '', { sequential: true })
    const reserve = this.#release.version === '0.9.0' && { reserve: true }
    await zk.setQuota('/app/znodes', { count: 50, hardBytes: 100_000, ...reserve })
  }

  async #writeRecipes(): Promise<void> {
    const [zk, { recipes, version }] = [this.#zk, this.#release]
    await new recipes.Counter(zk, '/app/counter').add(41)
    await new recipes.Config(zk, '/app/config', { validate: ANY_VALUE }).set({
      theme: 'dark',
    })
    await new recipes.Lock(zk, '/app/lock').acquire()
    if (this.#has('0.1.0')) {
      const stop = new AbortController()
      const run = (): void => void setTimeout(() => stop.abort(), 200)
      await recipes
        .schedule(zk.namespace('/app'), 'tick', '* * * * * *', run, { signal: stop.signal })
        .catch(() => undefined)
    }
    if (!this.#has('0.2.0')) return
    const store = new recipes.Store(zk, '/app/store')
    await store.set('user', { name: 'Ann', roles: ['admin'] })
    await store.set('bytes', Buffer.of(0, 255))
    await store.set('deleted', 1)
    for (let count = 0; count < 40; count++) await store.add('visits')
    await store.delete('deleted')
    await store.set('expiring', 'in years', { ttl: FAR_MS })
    await store.set('expired', 'soon', { ttl: 1 })
    await new recipes.RateLimiter(zk, '/app/limit', limitOf(version)).consume('ann')
    const topic = new recipes.Topic(zk, '/app/topic')
    await topic.subscribe().ready()
    await topic.publish('before')
  }

  async #writeWaiting(name: string, isTemporary: boolean): Promise<void> {
    const queue = this.#queue(name, isTemporary)
    const put = this.#put.bind(this, queue)
    await queue.put('taken')
    await queue.take()
    await put('waiting', 'first')
    await put('waiting', 'last', { priority: 200 })
    await put('waiting', 'second')
    await put('waiting', 'urgent', { priority: 1 })
    if (this.#has('0.2.0')) await put('delayed', 'in years', { delay: FAR_MS, priority: 7 })
    if (!this.#has('0.3.0')) return
    await put('waiting', 'with an id', { id: 'a/b ü' })
    await put('waiting', 'ann 1', { key: 'ann' })
    await put('waiting', 'ann 2', { key: 'ann', id: 'ann-2', priority: 2 })
    await put('delayed', 'in years, with an id', { delay: FAR_MS, id: 'later' })
    await queue.put('cancelled', { id: 'cancelled' })
    await queue.cancel('cancelled')
    if (!this.#has('0.4.0')) return
    await queue.put('to be replaced', { id: 'replaced' })
    await put('waiting', 'replacement', { id: 'replaced', replace: true })
  }

  async #writeFailed(): Promise<void> {
    const named = (id: string): object => (this.#has('0.3.0') ? { id, key: 'bob' } : {})
    const [dead, retries] = [this.#queue('dead'), this.#queue('retries')]
    await this.#put(dead, 'dead', 'buried')
    await (await dead.takeLocked()).bury(failure('no such address'))
    await this.#put(dead, 'dead', 'failed three times', { priority: 5, ...named('thrice') })
    let failures = 0
    const fail = (): never => {
      failures += 1
      throw failure('no answer')
    }
    const quiet = this.#has('0.3.0') && { onError() {} }
    void dead.consume(fail, { attempts: 3, retryDelay: 0, ...quiet })
    await eventually('two dead letters', async () => (await dead.deadLetters()).length === 2)

    failures = 0
    await this.#put(retries, 'waiting', 'failed once')
    await this.#put(retries, 'waiting', 'failed once too', named('failed'))
    if (this.#has('0.3.0')) await this.#put(retries, 'waiting', 'behind it', { key: 'bob' })
    const own = { id: 'own', attempts: 7, retryDelay: HOUR_MS }
    if (this.#has('0.4.0')) await this.#put(retries, 'waiting', 'with its own backoff', own)
    void retries.consume(fail, { attempts: 3, retryDelay: HOUR_MS, ...quiet })
    await eventually('each has failed', () => failures === (this.#has('0.4.0') ? 3 : 2))
    if (!this.#has('0.2.0')) return
    const postponed = this.#queue('postponed')
    await this.#put(postponed, 'delayed', 'postponed', named('postponed'))
    await (await postponed.takeLocked()).requeue({ delay: FAR_MS })
  }

  async #writePausedAndLimited(): Promise<void> {
    for (const name of this.#has('0.5.0') ? ['paused', 'paused-for'] : ['paused']) {
      const queue = this.#queue(name)
      await this.#put(queue, 'waiting', 'after the pause')
      await queue.pause(name === 'paused' ? {} : { duration: FAR_MS })
    }
    const queue = this.#queue('rate')
    await queue.put('within the rate')
    await this.#put(queue, 'waiting', 'beyond the rate')
    const rate = { limit: 1, interval: YEAR_MS }
    await new Promise<void>((resolve) => void queue.consume(() => resolve(), { rate }))
  }

  async #writeOutcomes(): Promise<void> {
    const reports = this.#queue('reports')
    const hasEvict = ['0.7.0', '0.8.0', '0.9.0'].includes(this.#release.version)
    const keepCompleted = { count: 10, ...(hasEvict && { evict: true }) }
    void reports.withResults().consume(
      (data, item) => {
        if (String(data) === 'april' && item.attempt === 1) throw failure('not yet')
        item.progress(100)
        return { month: String(data) }
      },
      { keepCompleted, attempts: 2, retryDelay: 0, onError() {} },
    )
    for (const id of ['march', 'april']) {
      await reports.put(id, { id })
      await reports.result(id)
    }
    this.jobs[reports.path] = { waiting: [], delayed: [], dead: [] }

    const scheduled = this.#queue('scheduled')
    await scheduled.schedule('nightly', '0 3 * * *', 'night', { timeZone: 'Europe/Berlin' })
    const overlap = this.#has('0.7.0') && { overlap: false }
    await scheduled.schedule('hourly', { every: HOUR_MS }, 'hour', { priority: 3, ...overlap })
  }

  async #writeRunning(): Promise<void> {
    const queue = this.#queue('running')
    await this.#put(queue, 'waiting', 'locked')
    await queue.takeLocked()
    await this.#put(queue, 'waiting', 'running')
    if (this.#has('0.3.0')) {
      await this.#put(queue, 'waiting', 'running, with an id', { id: 'running', key: 'eve' })
      await this.#put(queue, 'waiting', 'behind it', { key: 'eve' })
    }
    if (this.#has('0.6.0')) await queue.put('cancelled', { id: 'cancelled', key: 'joe' })
    const count = ['0.3.0', '0.6.0'].filter((version) => this.#has(version)).length + 1
    let running = 0
    void queue.consume(
      (_, item) => {
        running += 1
        if (this.#has('0.6.0')) item.progress(0.5)
        return forever()
      },
      this.#has('0.2.0') ? { concurrency: 5, attempts: 3 } : {},
    )
    await eventually('the jobs run', () => running === count)
    if (this.#has('0.6.0')) await queue.cancel('cancelled', { running: true })
    await delay(300)
  }

  /** The process is killed before this job is due, so nobody has ended its delay. */
  async #writeDue(): Promise<void> {
    await this.#put(this.#queue('due'), 'waiting', 'due', { delay: 3000 })
  }
}

/** Fills a service through `open`. */
export async function writeShared(shared: Shared): Promise<void> {
  await shared.store('carts', { ttl: FAR_MS }).set('ann', ['tea', { milk: 2 }])
  await shared.store('files').set('logo', Buffer.of(0, 255))
  await shared.limit('logins', { limit: 5, interval: YEAR_MS }).consume('ann')
  const flags = await shared.settings('flags', { initial: { isNew: false } })
  await flags.update(() => ({ isNew: true }))
  const mails = shared.queue<{ to: string }>('mails')
  await mails.put({ to: 'nobody' }, { id: 'dead' })
  await mails.put({ to: 'ann' }, { id: 'running', key: 'ann' })
  await mails.put({ to: 'ann again' }, { key: 'ann' })
  await mails.put({ to: 'later' }, { id: 'later', delay: FAR_MS })
  await new Promise<void>((resolve) =>
    mails.work(({ to }, item) =>
      to === 'nobody' ? item.bury(failure('no such address')) : (resolve(), forever()),
    ),
  )
  await mails.put({ to: 'bob' }, { priority: 1 })
}
