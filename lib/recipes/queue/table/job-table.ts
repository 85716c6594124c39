/** The deterministic state machine of a queue: applies batches by the rules of job-rules.ts. */
import { assert } from '../../../core/base/assert.js'
import { advanceTime } from '../../log/log-table.js'
import { AWAITED_MS, checkVersion } from './commands.js'
import type { Command, Result, StoredCommands, Take } from './commands.js'
import { JobRules } from './job-rules.js'
import { Segment } from './job.js'

/** One batch removes at most this many results, so that no process blocks for long. */
const EXPIRED_MAX = 5000

export class JobTable extends JobRules {
  /** Stays true if a command throws, because the batch is then applied only in part. */
  #isApplying = false

  /** From this time on, a batch removes a result that was stored only for waiting calls. */
  get awaitedUntil(): number {
    if (this.awaited.size === 0) return Infinity
    return this.awaited.values().next().value!.dueAt + AWAITED_MS
  }

  /**
   * Applies one batch, and returns the result of each command.
   *
   * @param wall The leader's time of the write.
   * @throws TypeError if the batch has another format. The table must not be used afterwards.
   */
  apply(stored: StoredCommands, wall: number, batchId: string): Result[] {
    assert(!this.#isApplying, 'a batch must not follow one that was applied in part')
    this.#isApplying = true
    advanceTime(this, wall)
    if (this.pausedUntil <= this.time) this.pausedUntil = 0
    for (let count = 0; count < EXPIRED_MAX && this.awaitedUntil <= this.time; count++)
      this.delete(this.awaited.values().next().value!)
    // An empty table has no checkpoint, so nothing that it remembers may decide a later batch.
    if (this.jobs.size === 0) this.lastNumber = 0
    const header = stored[0]
    const commands = stored.slice(1) as Command[]
    if (header !== undefined) checkVersion(header[0])
    const large = header?.[2]
    const segment = header?.[1]
      ? new Segment(large?.id ?? batchId, header[1], this.time, large?.chunkBytes)
      : undefined
    this.batchId = batchId
    this.wall = wall
    this.batchSegment = segment
    this.segmentOffset = 0
    if (segment !== undefined) {
      this.segments.set(segment.name, segment)
      // A command may free what an earlier one has stored, and a later one may store more.
      segment.usedBytes += 1
    }
    const results = commands.map((command) => command[0] !== 'take' && this.#run(command))
    for (let at = 0; at < commands.length; at++)
      if (commands[at]![0] === 'take') results[at] = this.take(commands[at] as Take)
    if (segment !== undefined) {
      segment.usedBytes -= 1
      this.dropIfUnused(segment)
    }
    this.#isApplying = false
    return results
  }

  #run(command: Exclude<Command, Take>): Result {
    switch (command[0]) {
      case 'put':
        return this.put(command, this.nextSlice(command[1]))
      case 'putAll':
        return this.putAll(command)
      case 'replace':
        return this.replace(command, this.nextSlice(command[1]))
      case 'await':
        return this.markAwaited(this.byId.get(command[1]))
      case 'purge':
        return this.purge(command[1])
      case 'cancel':
        return this.cancel(this.target(command[1]), command[2])
      case 'runNow':
        return this.hasten(this.target(command[1]), Infinity, 0)
      case 'hasten': {
        const job = this.inVersion(command[1], command[2])
        return (job?.retryDelayMs ?? 0) > command[4] && this.hasten(job, command[3], command[4])
      }
      case 'remove': {
        const job = this.inVersion(command[1], command[2])
        return job?.state === command[3] && this.remove(job)
      }
      case 'retry':
        return this.retry(this.inVersion(command[1], command[2]))
      case 'pause':
        this.pausedUntil = Math.max(this.pausedUntil, this.time + (command[1] ?? Infinity))
        return true
      case 'resume':
        this.pausedUntil = 0
        return true
      case 'trim':
        return this.trim(command)
      case 'move':
        return this.move(
          this.jobs.get(command[2]),
          command[3],
          command[4],
          this.nextSlice(command[1]),
        )
      case 'adopt':
        return this.adoptAll(command[2])
      default:
        return this.#runForWorker(command)
    }
  }

  /** Applies the commands that belong to an attempt or to its owner. */
  #runForWorker(command: Command): Result {
    switch (command[0]) {
      case 'complete':
        return this.complete(command, this.nextSlice(command[1]) ?? command[5] ?? undefined)
      case 'fail':
        return this.fail(command, this.nextSlice(command[1]))
      case 'expire':
        return this.expire(command[1], command[2])
      case 'backOff':
        return this.judge(command, this.nextSlice(command[1]))
      case 'survive':
        return this.survive(command[1], command[2], command[3])
      case 'excuse':
        for (const job of this.running)
          if (job.run!.owner === command[1]) this.changeRun(job, { isExcused: true })
        return true
      case 'bury':
        return this.bury(command[2], command[3], this.nextSlice(command[1]))
      case 'release':
        return this.release(command[1], command[2], command[3])
      case 'leave':
        for (const { number, run } of this.running)
          if (run!.owner === command[1]) this.release(number, run!.id, null)
        return true
      case 'progress':
        return this.changeRun(this.inRun(command[1], command[2]), { progress: command[3] })
      case 'update':
        return this.update(this.inRun(command[2], command[3]), this.nextSlice(command[1]))
      default:
        throw new TypeError(`no command is named ${JSON.stringify(command[0])}`)
    }
  }
}
