/** Stores the values of `item.progress`, and merges frequent ones. */
import { codeOf } from '../../../core/base/kind.js'
import { argumentError } from '../../../app/api/arguments.js'
import { INTERRUPTED, ignore, ignoring } from '../../../app/api/ignored-errors.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { encodeValue } from '../../../app/api/value-text.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { perPath } from '../../common/per-path.js'
import { fetchZnode } from '../../common/reads.js'
import { sleep } from '../../common/wait-for.js'
import type { Claim } from '../index/claim.js'
import { progressPath, valueFieldText, valueIn } from '../znodes/outcome-format.js'
import type { StoredProgress } from '../znodes/outcome-format.js'
import { multiInFolders } from '../znodes/queue-folders.js'
import { parseObject } from '../znodes/queue-format.js'

const BYTES_MAX = 4096
/** The pause after each write. */
const INTERVAL_MS = 100

/** @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) */
export function encodeProgress(value: unknown): string {
  return `{${valueFieldText('progress', progressText(value))}}`
}

/** @throws Like `encodeProgress`. */
export function progressText(value: unknown): string {
  const text = encodeValue(value, BYTES_MAX)
  const bytes = Buffer.byteLength(text)
  if (bytes <= BYTES_MAX) return text
  throw argumentError(
    'DATA_TOO_LARGE',
    `the progress of a job must be at most ${BYTES_MAX} bytes of JSON, not ${bytes}`,
  )
}

/** The progress of one attempt. */
export class ProgressWriter {
  readonly #session: Coordinator
  readonly #path: string
  /** A cancelled job keeps its lock, so its item is checked too. */
  readonly #checks: readonly Op[]
  readonly #closing = new AbortController()
  readonly #forget: () => void
  #text = '{}'
  #exists = false
  #writing: Promise<void> | undefined

  constructor({ session, queue, item, path }: Claim, lock: string, lockZxid: number) {
    this.#session = session
    this.#path = progressPath(queue, item.name, lockZxid)
    this.#checks = [checkSameZnode(lock, lockZxid), op.check(path)]
    this.#forget = perPath(session, ProgressWriter).set(this.#path, this)
  }

  /** The newest value, which may not be stored yet. */
  get fields(): StoredProgress {
    return JSON.parse(this.#text) as object
  }

  /** @param text A result of `encodeProgress`. */
  set(text: string): void {
    this.#text = text
    if (!this.#closing.signal.aborted) this.#writing ??= this.#writeAll()
  }

  /** Drops an unsent value, and deletes the znode. */
  close(): void {
    this.#closing.abort()
    this.#forget()
    Promise.resolve(this.#writing)
      .then(() => deleteOwn(this.#session, this.#path))
      .catch(ignoring('delete the progress of a job', INTERRUPTED))
  }

  async #writeAll(): Promise<void> {
    const { signal } = this.#closing
    for (let sent; sent !== this.#text && !signal.aborted;) {
      await this.#write((sent = this.#text))
      await sleep(this.#session, INTERVAL_MS, signal).catch(
        ignoring('wait to store the progress of a job', INTERRUPTED, signal),
      )
    }
    this.#writing = undefined
  }

  async #write(text: string): Promise<void> {
    const write = this.#exists
      ? op.setData(this.#path, text)
      : op.create(this.#path, text, { ephemeral: true })
    try {
      await multiInFolders(this.#session, [...this.#checks, write], true)
      this.#exists = true
    } catch (error) {
      // A client may have lost the response to its create.
      if (codeOf(error) === 'NODE_EXISTS') {
        this.#exists = true
        return this.#write(text)
      }
      ignore(error, 'store the progress of a job', 'NO_NODE', 'QUOTA_EXCEEDED', INTERRUPTED)
    }
  }
}

/** Resolves with no field if the attempt has reported no progress. */
export async function fetchProgress(
  session: Coordinator,
  path: string,
): Promise<{ readonly progress?: unknown }> {
  const own = perPath(session.current, ProgressWriter).get(path)
  const stored = own?.fields ?? parseObject<StoredProgress>((await fetchZnode(session, path))?.data)
  const progress = valueIn(stored, 'progress')
  return progress === undefined ? {} : { progress }
}
