import type { CountedTree, Quota } from '../../../lib/core/tree/quotas.js'

/** All quotas with their usage, sorted by path. */
export function quotaUsage(tree: CountedTree): readonly (Quota & { readonly path: string })[] {
  const usages = Array.from(tree.quotas.all, ([path, quota]) => ({ path, ...quota }))
  return usages.sort((left, right) => (left.path < right.path ? -1 : 1))
}
