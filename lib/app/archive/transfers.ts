/**
 * Wraps an `Archive`: adds timeouts to its methods, validates their results, and uploads and
 * downloads backups.
 */
import { createHash, randomUUID } from 'node:crypto'
import { readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { explain } from '../../core/base/explanation.js'
import { isBytes } from '../../core/base/kind.js'
import { clearTimeout, setTimeout, wallMs } from '../../shell/time/real-time.js'
import { onAbort, throwIfAborted } from '../api/abort.js'
import { CallerContext } from '../api/caller-context.js'
import { describe } from '../api/arguments.js'
import { errorName, Log } from '../api/log.js'
import type { Archive } from './archive.js'
import { textBlob, withFileBlob } from './blobs.js'
import type { ArchiveFiles } from './listing.js'
import type { DirectoryRef } from './moving-directory.js'

const log = new Log('archive')

const CALL_MS = 10_000
const TRANSFER_MS = 600_000
const COPY = 'archiving-copy-'
/**
 * Matches hidden files, such as the `._name` that macOS puts beside each file on a foreign file
 * system. Does not match `./name`.
 */
const HIDDEN = /^\.[^/\\]*$/

export class Transfers implements ArchiveFiles {
  readonly #archive: Archive
  readonly #stop: AbortSignal
  readonly #dir: DirectoryRef
  readonly #context: CallerContext

  /**
   * @param stop Aborts all calls.
   * @param dir The local directory for the temporary files of `copy`.
   * @param context The async context of the call that received the archive, in which the archive's
   *   methods run.
   */
  constructor(
    archive: Archive,
    stop: AbortSignal,
    dir: DirectoryRef,
    context: CallerContext = new CallerContext(),
  ) {
    this.#context = context
    this.#dir = dir
    this.#archive = archive
    this.#stop = stop
  }

  list(): Promise<readonly string[]> {
    return this.#call('list', CALL_MS, async (signal) => {
      const names: unknown = await this.#archive.list(signal)
      if (!Array.isArray(names)) throw new Error(`expected an array, not ${describe(names)}`)
      // Refuse names that still have a bucket's prefix, because the archive would otherwise look
      // empty.
      const wrong = names.findIndex(
        (name) => typeof name !== 'string' || (/\D\d{8}\.claim$/.test(name) && !HIDDEN.test(name)),
      )
      if (wrong < 0) return (names as string[]).filter((name) => !HIDDEN.test(name))
      throw new Error(`expected names as they were given to create, not ${describe(names[wrong])}`)
    })
  }

  read(name: string): Promise<string> {
    return this.#call(`get ${name}`, CALL_MS, async (signal) => {
      const chunks: Uint8Array[] = []
      for await (const chunk of this.#chunksOf(name, signal)) chunks.push(chunk)
      return Buffer.concat(chunks).toString()
    })
  }

  create(name: string, text: string): Promise<boolean> {
    return this.#create(name, textBlob(text), CALL_MS)
  }

  delete(name: string): Promise<unknown> {
    return this.#call(`delete ${name}`, CALL_MS, (signal) => this.#archive.delete(name, signal))
  }

  /**
   * Uploads the file, and reads it back. Deletes an upload that differs, because a damaged backup
   * would block the next restore.
   */
  async upload(name: string, file: string): Promise<void> {
    log.debug('uploads %s', name)
    await withFileBlob(file, async (data) => {
      // If the name exists, another voter has saved the same state at the same time.
      if (await this.#create(name, data, TRANSFER_MS)) await this.#verify(name, data)
    })
  }

  async copy(from: string, to: string): Promise<void> {
    log.debug('copies %s to %s', from, to)
    await removeAbandonedCopies(this.#dir.path)
    const file = join(this.#dir.path, `${COPY}${wallMs()}-${randomUUID()}`)
    try {
      await this.download(from, file)
      await withFileBlob(file, async (data) => {
        // An earlier attempt may have stored the copy, and not have read it back.
        await this.#create(to, data, TRANSFER_MS)
        await this.#verify(to, data)
      })
    } finally {
      await rm(file, { force: true })
    }
  }

  async #verify(name: string, data: Blob): Promise<void> {
    const stored = await this.#call(`get ${name}`, TRANSFER_MS, (signal) =>
      hashOf(this.#chunksOf(name, signal)),
    )
    if (stored === (await hashOf(data.stream()))) return
    await this.delete(name)
    throw new Error(`${name} came back with other bytes`)
  }

  download(name: string, file: string): Promise<void> {
    log.debug('downloads %s', name)
    return this.#call(`get ${name}`, TRANSFER_MS, (signal) =>
      writeFile(file, this.#chunksOf(name, signal), { signal, mode: 0o600 }),
    )
  }

  #create(name: string, data: Blob, timeoutMs: number): Promise<boolean> {
    return this.#call(`create ${name}`, timeoutMs, async (signal) => {
      const isNew: unknown = await this.#archive.create(name, data, signal)
      if (typeof isNew === 'boolean') return isNew
      throw new Error(`expected true or false, not ${describe(isNew)}`)
    })
  }

  async *#chunksOf(name: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const data = await this.#archive.get(name, signal)
    yield* isBytes(data) ? [data] : data
  }

  /**
   * Runs one operation with a timeout, which applies even if the archive ignores its signal. A
   * blocked event loop counts too, because a founder must not judge by an outdated listing.
   */
  async #call<T>(
    what: string,
    timeoutMs: number,
    run: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    throwIfAborted(this.#stop)
    const controller = new AbortController()
    const { signal } = controller
    const late = (): void => controller.abort(new Error(`no answer within ${timeoutMs / 1000} s`))
    const timer = setTimeout(late, timeoutMs)
    const off = onAbort(this.#stop, () => controller.abort(this.#stop.reason))
    try {
      return await new Promise<T>((resolve, reject) => {
        onAbort(signal, () => reject(signal.reason))
        this.#context.run(run, signal).then(resolve, reject)
      })
    } catch (cause) {
      if (log.isEnabled)
        log.debug(
          '%s has failed: %s',
          what,
          signal.aborted && !this.#stop.aborted ? 'no answer in time' : errorName(cause),
        )
      throw new Error(`${what}: ${explain(cause)}`, { cause })
    } finally {
      clearTimeout(timer)
      off()
    }
  }
}

/** A copy takes three transfers, so an older file belongs to a process that has died. */
async function removeAbandonedCopies(dir: string): Promise<void> {
  for (const name of await readdir(dir)) {
    const begunAt = name.startsWith(COPY) ? parseInt(name.slice(COPY.length)) : Infinity
    if (wallMs() - begunAt > 3 * TRANSFER_MS) await rm(join(dir, name), { force: true })
  }
}

async function hashOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}
