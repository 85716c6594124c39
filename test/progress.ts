/** Fails a long run that has done too little for its checks to mean anything. */

/**
 * Sets the exit code to 1 if `count` is below `min`, or is not a number. Choose a minimum far below
 * what a slow machine reaches. It is at least 1, so a run that was asked for nothing fails too.
 */
export function expectProgress(what: string, count: number, min = 1): void {
  const least = min > 1 ? Math.ceil(min) : 1
  if (count >= least) return
  console.log(`too little progress to judge: ${count} ${what}, expected at least ${least}`)
  process.exitCode = 1
}
