/**
 * A sorted set of jobs. Most jobs arrive in their order and leave from the front, so those are kept
 * in an array, and only the others in a heap.
 */
import { SlotHeap } from '../../../core/base/slot-heap.js'
import type { Job } from './job.js'

/** The array may have this many holes, and as many as it has jobs. */
const HOLES_MIN = 64

export class SortedJobs {
  readonly #compare: (left: Job, right: Job) => number
  readonly #heap: SlotHeap<Job>
  /** Neither the entry at `#start` nor the last one is a hole. */
  #array: (Job | undefined)[] = []
  #start = 0
  #arrayJobs = 0
  /** What `skip` has passed: the index in the array, and the jobs of the heap. */
  #cursor = 0
  #skipped: Job[] = []

  constructor(compare: (left: Job, right: Job) => number) {
    this.#compare = compare
    this.#heap = new SlotHeap(compare)
  }

  get size(): number {
    return this.#arrayJobs + this.#heap.size
  }

  get first(): Job | undefined {
    const inArray = this.#array[this.#cursor]
    const inHeap = this.#heap.first
    if (inArray === undefined || inHeap === undefined) return inArray ?? inHeap
    return this.#compare(inArray, inHeap) <= 0 ? inArray : inHeap
  }

  add(job: Job): void {
    const last = this.#array.at(-1)
    if (last !== undefined && this.#compare(last, job) > 0) return this.#heap.add(job)
    job.slot = this.#array.push(job) - 1
    this.#arrayJobs += 1
  }

  delete(job: Job): void {
    const array = this.#array
    if (array[job.slot] !== job) return this.#heap.delete(job)
    array[job.slot] = undefined
    job.slot = -1
    this.#arrayJobs -= 1
    while (array.length > 0 && array.at(-1) === undefined) array.pop()
    if (array.length > 2 * this.#arrayJobs + HOLES_MIN) this.#removeHoles()
    this.#cursor = this.#start = this.#arrayJobs === 0 ? 0 : this.#indexFrom(this.#start)
  }

  /** Hides the first job until `rewind`. The set must not be changed meanwhile. */
  skip(): void {
    if (this.first === this.#heap.first) this.#skipped.push(this.#heap.shift()!)
    else this.#cursor = this.#indexFrom(this.#cursor + 1)
  }

  rewind(): void {
    this.#cursor = this.#start
    while (this.#skipped.length > 0) this.#heap.add(this.#skipped.pop()!)
  }

  #indexFrom(start: number): number {
    let index = start
    while (index < this.#array.length && this.#array[index] === undefined) index += 1
    return index
  }

  #removeHoles(): void {
    const jobs = this.#array.slice(this.#start).filter((job) => job !== undefined)
    for (let slot = 0; slot < jobs.length; slot++) jobs[slot]!.slot = slot
    this.#array = jobs
    this.#start = 0
  }
}
