/** The calls of a replica's thread that the thread which has started it carries out. Adopted slots use them too. */
import type { FromThread, ToThread } from './thread-options.js'

type Listed = Extract<ToThread, { readonly kind: 'listed' }>

export class ParentCalls {
  readonly #post: (message: FromThread) => void
  readonly #waiting = new Map<number, (answer: Listed) => void>()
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

  onListed(answer: Listed): void {
    this.#waiting.get(answer.number)?.(answer)
    this.#waiting.delete(answer.number)
  }
}
