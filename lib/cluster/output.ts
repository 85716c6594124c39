/**
 * Keeps the lines of different workers apart. A terminal and a file take each write as a whole, so
 * the workers inherit those. A pipe or a socket splits a long write, so there only the primary
 * writes, and forwards whole lines.
 */
import type { ChildProcess } from 'node:child_process'
import { fstatSync } from 'node:fs'
import type { Socket } from 'node:net'
import { ignore, ignoring } from '../app/api/ignored-errors.js'

const NEWLINE = Buffer.from('\n')
/** A longer line is broken. */
const LINE_BYTES_MAX = 16 * 2 ** 20
/** If the reader lags by more than this, the workers must wait for it. */
const BACKLOG_BYTES_MAX = 64 * 2 ** 20

type Target = NodeJS.WriteStream

/** The streams of this process to which lines have been forwarded. */
const used = new Set<Target>()

/** Returns the identity of a pipe or a socket; `undefined` for anything else. */
function pipeOf(fd: number): string | undefined {
  try {
    // After a plain `stat` of a pipe, Node's module loader would stop following symbolic links.
    const stats = fstatSync(fd, { bigint: true })
    return stats.isFIFO() || stats.isSocket() ? `${stats.dev}:${stats.ino}` : undefined
  } catch (error) {
    ignore(error, 'look at a standard stream', 'EBADF')
    return undefined
  }
}

/** The option `stdio` of a new worker. */
export function workerStdio(): string[] {
  return ['inherit', ...[1, 2].map((fd) => (pipeOf(fd) ? 'pipe' : 'inherit')), 'ipc']
}

/** In a worker: Node would queue what a full pipe does not take, and drop it at the exit. */
export function blockOnOutput(): void {
  for (const [index, name] of (['stdout', 'stderr'] as const).entries()) {
    if (pipeOf(index + 1) === undefined) continue
    const { _handle } = process[name] as { _handle?: { setBlocking?(isOn: boolean): void } }
    _handle?.setBlocking?.(true)
  }
}

/**
 * Forwards the output of a worker that was started with `workerStdio`. Returns a function that
 * completes its last line, for after its exit: a child of the worker may keep the pipes from
 * ending.
 */
export function forwardOutput(child: ChildProcess): () => void {
  const { stdout, stderr } = child
  // After `2>&1`, two streams would split each other's writes.
  const target = pipeOf(1) === pipeOf(2) ? process.stderr : process.stdout
  const ends = [
    stdout && forwardLines(child, stdout as Socket, target),
    stderr && forwardLines(child, stderr as Socket, process.stderr),
  ]
  return () => ends.forEach((endLine) => endLine?.())
}

/** True if the worker may be waiting for the reader of its output. */
export function isHeldUp({ stdout, stderr }: ChildProcess): boolean {
  return stdout?.isPaused() === true || stderr?.isPaused() === true
}

/** Resolves when the readers have taken everything that was forwarded, or are gone. */
export async function outputDelivered(): Promise<void> {
  const waiting = [...used].filter(({ writable, writableLength }) => writable && writableLength > 0)
  await Promise.all(waiting.map((target) => new Promise((resolve) => target.write('', resolve))))
}

function forwardLines(child: ChildProcess, source: Socket, target: Target): () => void {
  // The service must outlive the reader of its log.
  if (!used.has(target)) target.on('error', ignoring('forward the output of a worker', 'EPIPE'))
  used.add(target)
  let partial: Buffer[] = []
  let partialBytes = 0
  let backlogBytesMax = BACKLOG_BYTES_MAX
  // The primary may end soon after the worker, so the rest must be read now. Only a child of the
  // worker can reach the new limit.
  child.once('exit', () => {
    backlogBytesMax += BACKLOG_BYTES_MAX
    source.resume()
  })
  const write = (end: Buffer): void => {
    const isFull = target.writableLength > backlogBytesMax
    if (isFull) source.pause()
    target.write(Buffer.concat([...partial, end]), isFull ? () => source.resume() : undefined)
    partial = []
    partialBytes = 0
  }
  source.on('data', (chunk: Buffer) => {
    const end = chunk.lastIndexOf(NEWLINE) + 1
    if (end > 0) write(chunk.subarray(0, end))
    if (end < chunk.length) partial.push(chunk.subarray(end))
    partialBytes += chunk.length - end
    if (partialBytes > LINE_BYTES_MAX) write(NEWLINE)
  })
  source.on('error', ignoring('read the output of a worker', 'ECONNRESET'))
  const endLine = (): void => void (partialBytes > 0 && write(NEWLINE))
  source.on('end', endLine)
  // A child process of the worker may keep the pipe open, but must not keep the primary running.
  source.unref()
  return endLine
}
