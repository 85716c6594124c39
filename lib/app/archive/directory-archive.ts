/**
 * An archive in a directory. It never creates that directory, because a missing mount would then
 * look like an empty archive.
 */
import { randomUUID } from 'node:crypto'
import { constants } from 'node:fs'
import type { Stats } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { codeOf } from '../../core/base/kind.js'
import { checkNotWorldWritable } from '../../shell/directory/other-users.js'
import { wallMs } from '../../shell/time/real-time.js'
import { retryWhileBusyAsync } from '../../shell/platform/files.js'
import { isOnlyName } from '../../shell/platform/file-owner.js'
import type { Owner } from '../../shell/platform/file-owner.js'
import { HAS_FILE_MODES } from '../../shell/platform/system.js'
import { HOST_FAULTS, ignore, ignoring, isOneOf } from '../api/ignored-errors.js'
import type { Archive } from './archive.js'
import { FileCalls } from './file-calls.js'
import type { FileCall } from './file-calls.js'

const UNFINISHED = /^\.[\da-f-]{36}\.unfinished$/
/** An unfinished file of this age belongs to a process that has died. */
const ABANDONED_MS = 3_600_000
const NO_HARD_LINKS = ['EPERM', 'ENOTSUP', 'ENOSYS', 'EISDIR']
const GROUP_WRITES = 0o020
const OTHERS_WRITE = 0o002
const STICKY = 0o1000
const GROUP_OR_OTHERS_WRITE = 0o022
const CHUNK_BYTES = 256 * 1024
const CREATE_SYNCED = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_SYNC

export class DirectoryArchive implements Archive {
  readonly #dir: string
  readonly #calls: FileCalls
  readonly #owner: () => Owner | undefined

  /** @param owner Returns the user who gets root's new files in the data directory, if any. */
  constructor(
    dir: string,
    calls: FileCalls = new FileCalls(),
    owner: () => Owner | undefined = () => undefined,
  ) {
    this.#owner = owner
    this.#dir = dir
    this.#calls = calls
  }

  async list(signal: AbortSignal): Promise<string[]> {
    const call = await this.#calls.begin(signal)
    const names = await call<string[]>('readdir', this.#dir).catch((error: unknown) => {
      if (codeOf(error) !== 'ENOENT') throw error
      throw new Error(`${this.#dir} does not exist. Mount it, or create it if the service is new`)
    })
    // A start restores what it finds here. The check blocks this thread, so it runs only if needed.
    if (((await call<Stats>('stat', this.#dir)).mode & OTHERS_WRITE) !== 0)
      checkNotWorldWritable(await call<string>('realpath', this.#dir))
    for (const name of names.filter((each) => UNFINISHED.test(each))) {
      const path = join(this.#dir, name)
      const found = await call<{ mtimeMs: number }>('stat', path).catch(
        ignoring('read the age of an unfinished file', 'ENOENT', signal),
      )
      if (found !== undefined && wallMs() - found.mtimeMs > ABANDONED_MS) await remove(call, path)
    }
    return names
  }

  async get(name: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    return chunksOf(await this.#calls.begin(signal), join(this.#dir, name))
  }

  async create(name: string, data: Blob, signal: AbortSignal): Promise<boolean> {
    const call = await this.#calls.begin(signal)
    const unfinished = join(this.#dir, `.${randomUUID()}.unfinished`)
    try {
      await write(call, unfinished, data, this.#owner)
      if (!(await this.#publish(call, unfinished, name))) return false
    } finally {
      await remove(call, unfinished)
    }
    const directory = await call<number>('open', this.#dir, 'r')
    try {
      await call('fsync', directory)
    } catch (error) {
      if (isOneOf(error, HOST_FAULTS, 'ENOSPC', 'EDQUOT')) throw error
      // Some network file systems cannot sync a directory, and need not.
      ignore(error, "sync the archive's directory", 'EINVAL', 'ENOTSUP', 'EPERM', signal)
    } finally {
      await call('close', directory)
    }
    return true
  }

  async delete(name: string, signal: AbortSignal): Promise<void> {
    await remove(await this.#calls.begin(signal), join(this.#dir, name))
  }

  /** Terminates the child process that makes the file system calls. */
  close(): void {
    this.#calls.close()
  }

  async #publish(call: FileCall, unfinished: string, name: string): Promise<boolean> {
    try {
      await retryWhileBusyAsync(() => call('link', unfinished, join(this.#dir, name)))
    } catch (error) {
      if (codeOf(error) === 'EEXIST') return false
      if (!NO_HARD_LINKS.includes(codeOf(error) ?? '')) throw error
      if ((await call<string[]>('readdir', this.#dir)).includes(name)) return false
      await retryWhileBusyAsync(() => call('rename', unfinished, join(this.#dir, name)))
    }
    return true
  }
}

async function* chunksOf(call: FileCall, path: string): AsyncGenerator<Uint8Array> {
  const file = await retryWhileBusyAsync(() => call<number>('open', path, 'r'))
  try {
    for (;;) {
      const chunk = await call<Uint8Array>('read', file, CHUNK_BYTES)
      if (chunk.length === 0) return
      yield chunk
    }
  } finally {
    await call('close', file)
  }
}

async function write(
  call: FileCall,
  path: string,
  data: Blob,
  owner: () => Owner | undefined,
): Promise<void> {
  // Node's permission model disables `fs.fsync`, so each write is synced then.
  const canSync = Reflect.get(process, 'permission') === undefined
  const file = await call<number>('open', path, canSync ? 'wx' : CREATE_SYNCED, 0o600)
  try {
    await shareWithGroup(call, dirname(path), file).catch(
      ignoring("share a file with the archive's group", 'EPERM', 'EINVAL', 'ENOTSUP'),
    )
    await give(call, path, file, owner).catch(
      ignoring("give a file to the data directory's user", 'EPERM', 'EINVAL', 'ENOTSUP'),
    )
    for await (const chunk of data.stream()) await call('writeFile', file, chunk)
    if (canSync) await call('fsync', file)
  } finally {
    await call('close', file)
  }
}

/** As in a data directory, a group that may write to the directory shares its files. */
async function shareWithGroup(call: FileCall, dir: string, file: number): Promise<void> {
  const { mode, gid } = await call<Stats>('stat', dir)
  if (!HAS_FILE_MODES || (mode & (GROUP_WRITES | STICKY)) !== GROUP_WRITES) return
  await call('fchown', file, -1, gid)
  await call('fchmod', file, 0o660)
}

/**
 * Gives root's new file to the service's user, who could otherwise not read it. That happens only
 * in a directory that is not root's alone (shell/platform/file-owner.ts has the reasons).
 */
async function give(
  call: FileCall,
  path: string,
  file: number,
  findOwner: () => Owner | undefined,
): Promise<void> {
  const owner = findOwner()
  if (owner === undefined) return
  const descriptor = await call<number>('open', dirname(path), 'r')
  try {
    const { uid, mode } = await call<Stats>('fstat', descriptor)
    if (uid !== owner.uid && (mode & GROUP_OR_OTHERS_WRITE) === 0) return
    const found = await call<Stats>('lstat', `/proc/self/fd/${descriptor}/${basename(path)}`).catch(
      (error: unknown) => {
        ignore(error, 'name a directory by its descriptor', 'ENOENT', 'ERR_ACCESS_DENIED')
        return call<Stats>('lstat', path)
      },
    )
    const created = await call<Stats>('fstat', file)
    // A group that the file has inherited from the directory stays.
    if (isOnlyName(found, created))
      await call('fchown', file, owner.uid, created.gid === 0 ? owner.gid : created.gid)
  } finally {
    await call('close', descriptor)
  }
}

function remove(call: FileCall, path: string): Promise<void> {
  return retryWhileBusyAsync(() => call('rm', path, { force: true }))
}
