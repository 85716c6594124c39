/** An archive in a directory. It never creates that directory, because a missing mount would then look like an empty archive. */
import { randomUUID } from 'node:crypto'
import { link, open, readdir, rename, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf } from '../../core/base/kind.js'
import { wallMs } from '../../shell/time/real-time.js'
import { awaitDespiteRefusals } from '../../shell/platform/files.js'
import type { Archive } from './archive.js'

const UNFINISHED = /^\.[\da-f-]{36}\.unfinished$/
/** An unfinished file of this age belongs to a process that has died. */
const ABANDONED_MS = 3_600_000
const NO_HARD_LINKS = ['EPERM', 'ENOTSUP', 'ENOSYS', 'EISDIR']

export class DirectoryArchive implements Archive {
  readonly #dir: string

  constructor(dir: string) {
    this.#dir = dir
  }

  async list(): Promise<string[]> {
    const names = await readdir(this.#dir).catch((error: unknown) => {
      if (codeOf(error) !== 'ENOENT') throw error
      throw new Error(`${this.#dir} does not exist. Mount it, or create it if the service is new`)
    })
    for (const name of names.filter((each) => UNFINISHED.test(each))) {
      const found = await stat(join(this.#dir, name)).catch(() => undefined)
      if (found !== undefined && wallMs() - found.mtimeMs > ABANDONED_MS) await this.delete(name)
    }
    return names
  }

  async get(name: string): Promise<AsyncIterable<Uint8Array>> {
    const path = join(this.#dir, name)
    return {
      async *[Symbol.asyncIterator]() {
        const file = await awaitDespiteRefusals(() => open(path))
        yield* file.createReadStream()
      },
    }
  }

  async create(name: string, data: Blob, signal: AbortSignal): Promise<boolean> {
    const unfinished = join(this.#dir, `.${randomUUID()}.unfinished`)
    try {
      await writeFile(unfinished, data.stream(), { flag: 'wx', mode: 0o640, flush: true, signal })
      if (!(await this.#publish(unfinished, name))) return false
    } finally {
      await awaitDespiteRefusals(() => rm(unfinished, { force: true }))
    }
    const directory = await open(this.#dir)
    // Some network file systems cannot sync a directory, and need not.
    await directory.sync().catch(() => undefined)
    await directory.close()
    return true
  }

  delete(name: string): Promise<void> {
    return awaitDespiteRefusals(() => rm(join(this.#dir, name), { force: true }))
  }

  async #publish(unfinished: string, name: string): Promise<boolean> {
    try {
      await awaitDespiteRefusals(() => link(unfinished, join(this.#dir, name)))
    } catch (error) {
      if (codeOf(error) === 'EEXIST') return false
      if (!NO_HARD_LINKS.includes(codeOf(error) ?? '')) throw error
      if ((await readdir(this.#dir)).includes(name)) return false
      await awaitDespiteRefusals(() => rename(unfinished, join(this.#dir, name)))
    }
    return true
  }
}
