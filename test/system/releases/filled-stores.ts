/**
 * A release fills a store as far as it can. Today's code then reads and writes it, in the same
 * heap.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'

export interface Shape {
  /** 0 stands for a number. */
  readonly valueBytes: number
  readonly ttl?: number
  readonly evict?: boolean
  readonly keysMax?: number
}

export interface Task {
  readonly library: string
  readonly dir: string
  readonly step: 'fill' | 'read' | 'write'
  readonly shape: Shape
}

/** A field is missing if its process has ended before. */
export interface Outcome {
  /** The keys that the release itself reads. */
  readonly stored?: number | undefined
  readonly keys?: number
  /** Whether a new key was taken, after the write of a present one. */
  readonly isTaken?: boolean
  readonly keysAfter?: number
}

const PROGRAM = fileURLToPath(new URL('filled-store-program.js', import.meta.url))

/** Runs one step in a process with that heap. */
export async function runStep(task: Task, heapMib: number): Promise<Outcome> {
  const args = [`--max-old-space-size=${heapMib}`, PROGRAM, JSON.stringify(task)]
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, { cwd: task.dir, timeout: 600_000 }, (_, text) =>
      resolve(text),
    )
  })
  const lines = output.split('\n').filter((line) => line.startsWith('{'))
  return Object.assign({}, ...lines.map((line) => JSON.parse(line) as Outcome)) as Outcome
}

export async function fillAndOpen(
  release: Build,
  dir: string,
  heapMib: number,
  shape: Shape,
): Promise<Outcome> {
  const run = ({ library }: Build, step: Task['step']): Promise<Outcome> =>
    runStep({ library, dir, step, shape }, heapMib)
  await run(release, 'fill')
  const { keys: stored } = await run(release, 'read')
  return { stored, ...(await run(TODAY, 'write')) }
}
