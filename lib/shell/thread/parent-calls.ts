/**
 * Calls from the replica's thread to its parent thread: warnings, the option `discover`, and the
 * archive. Adopted slots use them too.
 */
import type { ArchiveAnswer } from '../../core/replica/instance/events.js'
import type { FromThread, ToThread } from './thread-options.js'

type Listed = Extract<ToThread, { readonly kind: 'listed' }>

export class ParentCalls {
  readonly #post: (message: FromThread) => void
  readonly #waiting = new Map<number, (answer: Listed) => void>()
  readonly #asking: ((answer: ArchiveAnswer) => void)[] = []
  #number = 0

  constructor(post: (message: FromThread) => void) {
    this.#post = post
  }

  readonly warn = (text: string): void => this.#post({ kind: 'warn', text })

  readonly lookUp = async (): Promise<readonly string[]> => {
    const number = ++this.#number
    this.#post({ kind: 'lookUp', number })
    const { addresses, failure } = await new Promise<Listed>((resolve) => {
      this.#waiting.set(number, resolve)
    })
    if (failure !== undefined) throw new Error(failure)
    return addresses
  }

  readonly askArchive = (isFirst: boolean): Promise<ArchiveAnswer> => {
    this.#post({ kind: 'askArchive', isFirst })
    return new Promise((resolve) => this.#asking.push(resolve))
  }

  onArchive(answer: ArchiveAnswer): void {
    this.#asking.shift()?.(answer)
  }

  onListed(answer: Listed): void {
    this.#waiting.get(answer.number)?.(answer)
    this.#waiting.delete(answer.number)
  }
}
