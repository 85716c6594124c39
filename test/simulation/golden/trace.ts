/** The lines that a script records below each command, and the complaints that make it fail. */

/**
 * A quiet step without effects is recorded only in verbose mode. A hidden one is never recorded.
 */
export type Loudness = 'loud' | 'quiet' | 'hidden'

/** A step, and what it did. */
export interface Step {
  readonly header: string
  readonly loudness: Loudness
  readonly lines: string[]
}

export class Trace {
  /** Everything is recorded: elections, pings, leases. */
  isVerbose = false
  /** Nothing is recorded but complaints. */
  isMuted = false
  readonly complaints: string[] = []
  #lines: string[] = []
  #command = ''

  begin(command: string): void {
    this.#command = command
  }

  /** Returns the lines of the last command. */
  take(): string[] {
    const lines = this.#lines
    this.#lines = []
    return lines
  }

  say(line: string): void {
    if (!this.isMuted) this.#lines.push(`  ${line}`)
  }

  step({ header, loudness, lines }: Step): void {
    const isShown = loudness === 'loud' || (loudness === 'quiet' && this.isVerbose)
    if (lines.length === 0 && !isShown) return
    this.say(header)
    for (const line of lines) this.say(`  ${line}`)
  }

  /** Records a failure of the script. */
  complain(complaint: string): void {
    this.#lines.push(`  !!! ${complaint}`)
    this.complaints.push(`${this.#command}: ${complaint}`)
  }
}
