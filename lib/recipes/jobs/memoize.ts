/** Caches the results of `compute` for the last `sizeMax` new keys. An error is not cached. */
export function memoize<T>(sizeMax: number, compute: (key: string) => T): (key: string) => T {
  const results = new Map<string, T>()
  return (key) => {
    if (!results.has(key)) results.set(key, compute(key))
    if (results.size > sizeMax) results.delete(results.keys().next().value!)
    return results.get(key)!
  }
}
