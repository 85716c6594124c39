/**
 * Queries the status of the other members of this process's directory. Also publishes this
 * process's *application note*: a JSON value that the replica's thread includes in its status, even
 * while the application is blocked.
 */
import { randomUUID } from 'node:crypto'
import { openNoteChannel } from '../../shell/thread/application-note.js'
import type { PostedNote } from '../../shell/thread/application-note.js'
import type { QueryClient } from './query-client.js'
import type { StatusAnswer } from '../../shell/directory/query-message.js'
import { onAbort } from '../api/abort.js'
import { ignore, ignoring } from '../api/ignored-errors.js'
import { directoryOf } from './backup.js'
import type { ReplicaHandle } from '../session/session.js'
import { lazyModule } from '../api/loading.js'

const importQueryClient = lazyModule(() => import('./query-client.js'))

export interface DirectoryMember {
  readonly id: number
  /** `undefined` if the member's process lives, but has not answered. */
  readonly status: StatusAnswer | undefined
}

/**
 * Queries the status of each replica that runs in the directory of `replica`, including `replica`
 * itself. Never rejects. A replica in memory has no directory, and gets an empty list.
 *
 * @param signal Stops waiting for the answers that are still missing.
 */
export async function askDirectory(
  replica: ReplicaHandle,
  signal: AbortSignal,
): Promise<readonly DirectoryMember[]> {
  const dir = directoryOf(replica)
  if (dir === undefined) return []
  try {
    const { LiveDirectory } = await importQueryClient()
    const live = await LiveDirectory.open(dir.current())
    const asking = Promise.all(live.replicas.map(ask))
    const stop = onAbort(signal, () => {
      for (const client of live.replicas) client.close()
    })
    if (signal.aborted) for (const client of live.replicas) client.close()
    const members = await asking
    stop()
    live.close()
    return members
  } catch (error) {
    // The directory is gone, or this process has no free file descriptor.
    ignore(error, "list a directory's members", 'ENOENT')
    return []
  }
}

async function ask(client: QueryClient): Promise<DirectoryMember> {
  const answer = await client
    .ask({ ask: 'status', withNote: true })
    .catch(ignoring('ask a member for its status', 'CONNECTION_LOSS'))
  return { id: client.id, status: answer && 'status' in answer ? answer.status : undefined }
}

export interface NoteWriter {
  /** Replaces the `note` in the status of this member. It must be a JSON value. */
  write(note: unknown): void
  close(): void
}

/** @returns `undefined` for a replica in memory. */
export function openNoteWriter(replica: ReplicaHandle): NoteWriter | undefined {
  const dir = directoryOf(replica)
  if (dir === undefined) return undefined
  const channel = openNoteChannel(dir.opened, replica.status().id)
  const writer = randomUUID()
  let isOpen = true
  const write = (note: unknown): void => {
    if (isOpen) channel.postMessage({ writer, note } satisfies PostedNote)
  }
  const close = (): void => {
    write(undefined)
    isOpen = false
    channel.close()
  }
  return { write, close }
}
