/**
 * Syncs of one View at short intervals, like those of a service that reads logins. A session would
 * soon be stuck behind a write at a deposed leader, and so ask it nothing. So this reader has none,
 * and joins the View's rounds directly.
 */
import type { Rounds } from '../../../../lib/app/session/requests/request-queue.js'
import type { ViewSession } from '../../../../lib/app/session/lifecycle/session-host.js'
import type { Application } from './client-session.js'

export class Reader implements Pick<ViewSession, 'takeRequests' | 'settleSyncs'> {
  readonly #application: Application
  #unsent: number[] = []
  #waiting: { readonly request: number; readonly round: number }[] = []

  constructor(application: Application) {
    this.#application = application
  }

  start(): void {
    if (this.#application.experiment.options.syncEveryMs > 0) this.#schedule()
  }

  takeRequests(rounds: Rounds): [] {
    for (const request of this.#unsent.splice(0))
      this.#waiting.push({ request, round: rounds.join() })
    return []
  }

  settleSyncs(ended: number): boolean {
    const { experiment, host } = this.#application
    for (const { request, round } of this.#waiting)
      if (round <= ended) experiment.observe({ kind: 'synced', request, position: host.position })
    this.#waiting = this.#waiting.filter(({ round }) => round > ended)
    return this.#waiting.length > 0
  }

  #schedule(): void {
    const { experiment, host, random } = this.#application
    experiment.scheduler.after(experiment.options.syncEveryMs * 2 * random.next(), () => {
      if (this.#application.isAbandoned || host.view.isOver || experiment.isIdle) return
      if (!host.actor.isPaused) this.#sync()
      this.#schedule()
    })
  }

  #sync(): void {
    const { experiment, host, number: view } = this.#application
    const request = experiment.nextNumber()
    const at = experiment.now
    experiment.observe({ kind: 'syncing', at, request, view, session: 0, afterCxid: 0 })
    this.#unsent.push(request)
    host.view.flushLater(this as unknown as ViewSession)
    experiment.scheduler.isTouched = true
  }
}
