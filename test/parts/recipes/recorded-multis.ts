/** Records the multis that recipes send through a real session, and can delay or fail them. */
import type { Op } from '../../../lib/app/api/op.js'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import { failure } from './scripted-session.js'

/** The code with which a multi fails, or a function that runs before it is sent. */
export type Fault = string | (() => unknown) | undefined

export interface RecordedMultis {
  readonly multis: (readonly Op[])[]
  /** For the next multis, in their order. */
  readonly faults: Fault[]
}

export function recordMultis({ patient }: Coordinator): RecordedMultis {
  const recorded: RecordedMultis = { multis: [], faults: [] }
  const send = patient.multi.bind(patient)
  Reflect.set(patient, 'multi', async (ops: Op[], options: undefined) => {
    recorded.multis.push(ops)
    const fault = recorded.faults.shift()
    if (typeof fault === 'string') throw failure(fault)
    if (fault !== undefined) await fault()
    return send(ops, options)
  })
  return recorded
}

/** Gives an object these values, also in place of getters. */
export function override<T extends object>(object: T, values: Partial<T>): void {
  for (const [name, value] of Object.entries(values))
    Object.defineProperty(object, name, { value, configurable: true, writable: true })
}
