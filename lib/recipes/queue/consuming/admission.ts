/** Counts the items that run at the same time. */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { PerPath, Users } from '../../common/per-path.js'

export class RunningItems {
  count = 0
  /** They are called when items have ended. */
  readonly listeners: Set<() => void> = new Set()

  end(count: number): void {
    this.count -= count
    for (const listener of this.listeners) listener()
  }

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

const admissions = new PerPath<Admission>()

/**
 * The running items of all `consume` calls of one session and queue. An item can ask to run alone. If the process then dies,
 * no other item was the cause.
 */
export class Admission extends RunningItems {
  readonly calls: Users
  /** True while an item runs alone or waits for that. No other item may begin then. */
  isReserved = false

  private constructor(session: Coordinator, forget: () => void) {
    super()
    this.calls = new Users(session, forget)
  }

  static of(session: Coordinator, queue: string): Admission {
    return admissions.ensure(session, queue, (forget) => new Admission(session, forget))
  }
}
