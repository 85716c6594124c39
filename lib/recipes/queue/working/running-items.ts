/** Counts the items that run at the same time, which enforces `concurrency`. */

/** A counter of running work, whose decrease can be awaited. */
export class RunningItems {
  count = 0
  /** Called after each `end`. */
  readonly listeners: Set<() => void> = new Set()

  end(count: number): void {
    this.count -= count
    for (const listener of this.listeners) listener()
  }

  /** Resolves when the count is 0. */
  none(): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (this.count > 0) return
        this.listeners.delete(check)
        resolve()
      }
      this.listeners.add(check)
      check()
    })
  }
}
