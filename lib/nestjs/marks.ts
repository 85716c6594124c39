/**
 * Stores what the decorators say about classes and methods, and reads it back with inheritance. The
 * keys come from `Symbol.for`, so the CommonJS build and the ES module see each other's marks.
 */
import type { WorkOptions } from '../open/queue-types.js'
import type { Shared } from '../open/shared.js'
import type { RetryDelay } from '../recipes/queue/options/retry-options.js'

type WorkerOptions = WorkOptions<number | RetryDelay>

export interface ProcessorMark {
  readonly queue: string
  readonly options: WorkerOptions | undefined
}

export interface ProcessMark {
  /** `undefined` for a method that takes all jobs. */
  readonly name: string | undefined
  readonly options: WorkerOptions | undefined
}

export interface CronMark {
  readonly expression: string
  readonly name: string
  readonly options: Parameters<Shared['schedule']>[3]
}

export type MethodKey = string | symbol

interface Marks {
  processor?: ProcessorMark
  readonly process: Map<MethodKey, ProcessMark[]>
  readonly cron: Map<MethodKey, CronMark[]>
}

const MARKS = Symbol.for('vivarium.nestjs.marks')
const QUEUES = Symbol.for('vivarium.nestjs.queues')

/** The names of all queues that `@InjectQueue` has been called with. */
export function injectedQueues(): Set<string> {
  return ((globalThis as { [QUEUES]?: Set<string> })[QUEUES] ??= new Set())
}

/**
 * The marks of this class alone, for a decorator to add to. They are on the prototype and not on
 * the method's function, which another decorator may replace.
 */
export function ownMarks(prototype: object): Marks {
  const marks = marksAt(prototype) ?? { process: new Map(), cron: new Map() }
  Object.defineProperty(prototype, MARKS, { value: marks })
  return marks
}

/** The marks of a class and its base classes. A subclass that decorates a method again wins. */
export function inheritedMarks(prototype: object | null): Marks {
  if (prototype === null) return { process: new Map(), cron: new Map() }
  const [base, own] = [inheritedMarks(Object.getPrototypeOf(prototype)), marksAt(prototype)]
  if (own === undefined) return base
  return {
    ...base,
    ...own,
    process: new Map([...base.process, ...own.process]),
    cron: new Map([...base.cron, ...own.cron]),
  }
}

/** Names a method in a message. */
export function labelOf(prototype: object, key: MethodKey): string {
  return `${prototype.constructor.name}.${String(key)}`
}

function marksAt(prototype: object): Marks | undefined {
  return Object.getOwnPropertyDescriptor(prototype, MARKS)?.value
}
