/** A singleton that hands its job to the next process as soon as the job has returned. */
import type { Coordinator } from '../../../lib/index.js'
import { singleton } from '../../../lib/recipes/index.js'
import type { SingletonJob } from '../../../lib/recipes/index.js'

/** Resolves or rejects like the job. */
export async function singletonOnce<S extends Coordinator>(
  session: S,
  name: string,
  job: SingletonJob<S>,
  options?: { readonly signal?: AbortSignal },
): Promise<unknown> {
  const done = new AbortController()
  const signal = AbortSignal.any([done.signal, ...(options?.signal ? [options.signal] : [])])
  let result: unknown
  const once: SingletonJob<S> = async (ending, run) => {
    result = await job(ending, run)
    if (run.held) done.abort()
  }
  const onError = (error: unknown): never => {
    throw error
  }
  return singleton(session, name, once, { signal, onError }).catch((error: unknown) => {
    if (!done.signal.aborted || error !== done.signal.reason) throw error
    return result
  })
}
