/** Lists of jobs by a name, such as their key. A job is in at most one list at a time. */
import type { Job } from './job.js'

export class Chains {
  readonly #lasts = new Map<string, Job>()

  lastOf(name: string): Job | undefined {
    return this.#lasts.get(name)
  }

  append(name: string | undefined, job: Job): void {
    if (name === undefined) return
    job.previous = this.#lasts.get(name)
    if (job.previous !== undefined) job.previous.next = job
    this.#lasts.set(name, job)
  }

  remove(name: string | undefined, job: Job): void {
    if (name === undefined) return
    const { previous, next } = job
    if (previous !== undefined) previous.next = next
    if (next !== undefined) next.previous = previous
    else if (previous !== undefined) this.#lasts.set(name, previous)
    else this.#lasts.delete(name)
    job.previous = job.next = undefined
  }
}
