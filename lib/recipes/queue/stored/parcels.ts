/** Packs *parcels*, which are jobs with their values and notes, into `adopt` commands. */
import type { AdoptedJob, Adoption, PortableJob } from '../table/adoption.js'
import type { Adopt } from '../table/commands.js'

/** A worker copies a whole segment to read one value of it. */
export const GROUP_BYTES_MAX: number = 128 * 1024
/** An upper bound for the JSON of a job without its id, its key and its options. */
const JOB_BYTES = 100

export interface Parcel {
  readonly job: PortableJob
  readonly value: Uint8Array
  readonly note: Uint8Array | undefined
}

/** What one batch stores. */
export interface Packed {
  readonly command: Adopt
  /** The data of the batch's segment. */
  readonly payload: Buffer | undefined
}

/** Estimates the bytes of the parcel in a request. */
export function bytesOfParcel({ job, value, note }: Parcel): number {
  const { id = '', key = '', options } = job
  const texts = Buffer.byteLength(JSON.stringify([id, key, options]))
  return (job.history ? 3 : 1) * JOB_BYTES + texts + value.length + (note?.length ?? 0)
}

/**
 * Splits the values into consecutive groups.
 *
 * @param sharesOf Returns the part that a value takes of each limit of a group. A value above a
 *   limit gets a group of its own.
 */
export function* groupsOf<T>(
  values: Iterable<T>,
  sharesOf: (value: T) => readonly number[],
): Generator<T[]> {
  let [group, sums]: [T[], readonly number[]] = [[], []]
  for (const value of values) {
    const [shares, before] = [sharesOf(value), sums]
    sums = shares.map((share, at) => share + (before[at] ?? 0))
    if (group.length > 0 && sums.some((sum) => sum > 1)) {
      yield group
      ;[group, sums] = [[], shares]
    }
    group.push(value)
  }
  if (group.length > 0) yield group
}

export function pack(parcels: readonly Parcel[], pausedUntil: Adoption['pausedUntil']): Packed {
  const jobs = parcels.map(({ job, value, note }): AdoptedJob => ({
    valueBytes: value.length,
    noteBytes: note?.length,
    ...job,
  }))
  const payload = Buffer.concat(
    parcels.flatMap(({ value, note }) => (note ? [value, note] : [value])),
  )
  const command: Adopt = ['adopt', payload.length, { jobs, pausedUntil }]
  return { command, payload: payload.length > 0 ? payload : undefined }
}
