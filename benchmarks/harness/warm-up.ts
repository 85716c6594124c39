/** Lets the compilers of all contenders finish before a measurement. */

/**
 * Six threads compile their code on the same cores. On two cores, rates rise for about this long.
 */
export const WARM_MS = 20_000

/**
 * Repeats the runs of each contender until it has worked for `durationMs`. The one that has worked
 * least goes next, so that none rests for long before the first round.
 */
export async function warmUp(
  contenders: readonly (readonly (() => Promise<unknown>)[])[],
  durationMs: number,
): Promise<void> {
  const all = contenders
    .filter((runs) => runs.length > 0)
    .map((runs) => ({ runs, turns: 0, workedMs: 0 }))
  for (;;) {
    const [next] = all.toSorted((one, other) => one.workedMs - other.workedMs)
    if (next === undefined || next.workedMs >= durationMs) return
    const startMs = performance.now()
    await next.runs[next.turns++ % next.runs.length]!()
    next.workedMs += performance.now() - startMs
  }
}
