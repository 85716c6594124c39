/** Checks the first arguments of a queue's `work` and `addAll`. */
import { badArguments, checkFunction, checkOptions, describe } from '../app/api/arguments.js'
import { checkText } from '../app/api/short-name.js'
import { without } from '../core/base/option-set.js'
import { PUT_OPTIONS } from '../recipes/queue/options/put-options.js'
import type { Names } from '../recipes/queue/table/job-order.js'
import type { NewJob } from './queue-types.js'

const JOB_FIELDS = {
  ...without(PUT_OPTIONS, 'replace', 'maxLength', 'signal', 'timeout'),
  value: true,
} as const

type Run<T, Item> = (value: T, job: Item) => unknown

/** Returns the names of the jobs that a worker takes, and one function for all of them. */
export function functionsOf<T, Item extends { readonly name: string | undefined }>(
  given: Run<T, Item> | Readonly<Record<string, Run<T, Item>>>,
): { readonly names: Names; readonly run: Run<T, Item> } {
  if (typeof given === 'function') return { names: undefined, run: given }
  const isObject = typeof given === 'object' && given !== null && !Array.isArray(given)
  const byName = new Map(isObject ? Object.entries(given) : [])
  if (byName.size === 0)
    throw badArguments(
      `a job must be a function, or an object with a function for each name, not ${describe(given)}`,
    )
  for (const [name, run] of byName) {
    checkText('the name of a job', name)
    checkFunction(`the job ${describe(name)}`, run)
  }
  return {
    names: [...byName.keys()],
    run: (value, job) => byName.get(job.name!)!.call(given, value, job),
  }
}

/** Checks each job when it is read. */
export function* checkNewJobs<T>(jobs: readonly NewJob<T>[]): Generator<NewJob<T>> {
  if (!Array.isArray(jobs)) throw badArguments(`the jobs must be an array, not ${describe(jobs)}`)
  for (const [at, job] of (jobs as readonly NewJob<T>[]).entries()) {
    if (typeof job !== 'object' || job === null || !('value' in job))
      throw badArguments(`jobs[${at}] must be an object with a 'value', not ${describe(job)}`)
    checkOptions<NewJob<T>>(job, JOB_FIELDS)
    yield job
  }
}
