/** Makes a hard quota refuse the locks of workers, as Apache ZooKeeper does. */
import { QUOTA_RESERVE_COUNT } from '../../../../lib/core/base/limits.js'
import { op } from '../../../../lib/index.js'
import type { Session } from '../../../../lib/index.js'
import { withQuotaReserve } from '../../../../lib/recipes/common/reserve.js'

/** The `hardCount` of the quota at `path` must be used up. `left` must be even. */
export async function useUpReserve(zk: Session, path: string, left = 0): Promise<void> {
  for (const half of 'ab') {
    const length = (QUOTA_RESERVE_COUNT - left) / 2
    const creations = Array.from({ length }, (_, at) => op.create(`${path}/${half}${at}`))
    await withQuotaReserve(path, (ops) => zk.multi([...creations, ...ops]))
  }
}
