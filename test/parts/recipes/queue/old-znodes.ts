/** Writes queues in the format of 0.9.0 and earlier, and interrupts their conversion. */
import { op } from '../../../../lib/index.js'
import type { Coordinator } from '../../../../lib/index.js'

/** A path below the queue, the znode's data, and its version. */
export type OldZnode = readonly [path: string, data?: string | Buffer, version?: number]

/** Creates each znode by a txn of its own, in the given order. */
export async function writeOld(
  session: Coordinator,
  queue: string,
  znodes: readonly OldZnode[],
): Promise<void> {
  for (const folder of new Set(znodes.map(([path]) => path.split('/')[0])))
    await session.createPath(`${queue}/${folder}`, '')
  const writes = znodes.map(([name, data = '', version = 0]) => {
    const path = `${queue}/${name}`
    if (version === 0) return session.patient.create(path, data)
    const raises = Array.from({ length: version }, () => op.setData(path, data))
    return session.patient.multi([op.create(path, ''), ...raises])
  })
  await Promise.all(writes)
}

/**
 * Returns jobs whose values count from `'0'`, with the value as their id, and one of three keys.
 */
export function oldBacklog(count: number): OldZnode[] {
  return Array.from({ length: count }, (_, at): OldZnode[] => {
    const [id, key] = [`id=${at},`, `key=${at % 3},1.${at},`]
    return [
      [`temporary/${id}`],
      [`temporary/${key}`],
      [`temporary/item-0100-${id}${key}1.${at}`, String(at)],
    ]
  }).flat()
}

/**
 * Lets the session make one multi that has an effect. Its answer and all later multis hang, as in a
 * process that is killed. Resolves at that moment.
 */
export function stopAfterOneStep({ patient }: Coordinator): Promise<'stopped'> {
  const multi = patient.multi.bind(patient)
  let isStopped = false
  return new Promise((resolve) => {
    const value = async (...args: Parameters<typeof multi>): Promise<never> => {
      if (!isStopped) await multi(...args)
      isStopped = true
      resolve('stopped')
      return new Promise(() => undefined)
    }
    Object.defineProperty(patient, 'multi', { value })
  })
}
