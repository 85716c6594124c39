/**
 * Finds and signals all processes of the command that `vivarium lock` runs. The command has a Unix
 * session of its own. On Linux, its processes are those of that session and their descendants.
 * Without /proc, they are those of its process group.
 */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { codeOf } from '../../core/base/kind.js'
import { UNREADABLE, ignore, isOneOf } from '../../app/api/ignored-errors.js'

interface ProcessRow {
  readonly pid: number
  readonly parent: number
  readonly group: number
  readonly session: number
  readonly startTime: string
}

/** Indexes of fields in /proc/<pid>/stat, counted after the command. */
const FIELD = { state: 0, parent: 1, group: 2, session: 3, threads: 17, startTime: 19 } as const

export class ProcessTree {
  readonly #leader: number
  /**
   * The start times of the processes found so far, by pid. They keep a process tracked after its
   * parent exits, and detect reused pids.
   */
  #known: ReadonlyMap<number, string> = new Map()

  /** @param leader The pid of the command, which is also the id of its group and of its session. */
  constructor(leader: number) {
    this.#leader = leader
  }

  get isRunning(): boolean {
    const found = this.#find()
    return found === undefined ? send(-this.#leader, 0) : found.length > 0
  }

  /** Sends the signal to each process once. */
  signal(signal: NodeJS.Signals): void {
    const found = this.#find() ?? []
    send(-this.#leader, signal)
    for (const { pid, group } of found) if (group !== this.#leader) send(pid, signal)
  }

  #find(): readonly ProcessRow[] | undefined {
    const all = livingProcesses()
    if (all === undefined) return undefined
    const found = all.filter(({ pid, session, startTime }) => {
      return session === this.#leader || this.#known.get(pid) === startTime
    })
    const members = new Set(found)
    // The loop also visits the members that it adds.
    for (const { pid } of members) for (const row of all) if (row.parent === pid) members.add(row)
    this.#known = new Map([...members].map(({ pid, startTime }) => [pid, startTime]))
    return [...members]
  }
}

/** @returns false if there is no such process or group. */
function send(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal)
  } catch (error) {
    return codeOf(error) !== 'ESRCH'
  }
}

/** @returns `undefined` if /proc cannot be read, or if it belongs to another pid namespace. */
function livingProcesses(): readonly ProcessRow[] | undefined {
  try {
    if (Number(readlinkSync('/proc/self')) !== process.pid) return undefined
    return readdirSync('/proc').flatMap((name) => (/^\d+$/.test(name) ? rowsOf(name) : []))
  } catch (error) {
    ignore(error, 'list the processes', UNREADABLE)
    return undefined
  }
}

/** Reads /proc/<pid>/stat. Returns one row, or none if the process has exited. */
function rowsOf(pid: string): readonly ProcessRow[] {
  let text: string
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'latin1')
  } catch (error) {
    if (isOneOf(error, UNREADABLE)) return []
    throw error
  }
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  // Skip zombies. The thread count is checked too, because a process also has the state Z if only
  // its main thread has exited.
  if (/^[ZX]$/.test(fields[FIELD.state] ?? '') && Number(fields[FIELD.threads]) <= 1) return []
  return [
    {
      pid: Number(pid),
      parent: Number(fields[FIELD.parent]),
      group: Number(fields[FIELD.group]),
      session: Number(fields[FIELD.session]),
      startTime: fields[FIELD.startTime] ?? '',
    },
  ]
}
