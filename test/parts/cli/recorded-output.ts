/** An `Output` that keeps what a command prints. */
import { Failure } from '../../../lib/cli/failure.js'
import { Output } from '../../../lib/cli/output.js'

export class RecordedOutput extends Output {
  /** The results, as text or as JSON, and the notes. */
  text: string = ''
  readonly steps: string[] = []

  override result(value: unknown, text: () => string | Uint8Array): void {
    this.text += this.isJson ? `${JSON.stringify(value)}\n` : String(text())
  }

  override note(text: string): void {
    this.text += `note: ${text}\n`
  }

  override progress(what: string, done: number, total: number): void {
    this.steps.push(`${what} ${done}/${total}`)
  }
}

/** The exit code, the code and the message of a command's failure. Other errors are thrown. */
export function failureText(error: unknown): string {
  if (!(error instanceof Failure)) throw error
  return `${error.exitCode} ${error.code}: ${error.message}`
}

/** Returns the lines that `run` prints, and then its failure. */
export async function printedBy(
  run: (output: RecordedOutput) => unknown,
  isJson: boolean = false,
): Promise<string[]> {
  const output = new RecordedOutput(isJson)
  try {
    await run(output)
  } catch (error) {
    output.text += `${failureText(error)}\n`
  }
  return output.text.split('\n').slice(0, -1)
}
