/** Rare states of the direct links between Views and their leader. */
import { Watcher } from './watcher.js'
import type { Step } from './watcher.js'

export class DirectMarks extends Watcher {
  override stepped({ input, effects }: Step): void {
    const { hit } = this.setting
    if (input.kind === 'directJournal' && input.entries.length > 0) hit('direct-view-ahead')
    for (const effect of effects)
      if (effect.kind === 'sendDirect')
        for (const { kind } of effect.replies) if (kind !== 'opened') hit(`direct-${kind}`)
  }
}
