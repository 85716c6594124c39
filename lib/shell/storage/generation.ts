/**
 * Distinguishes a lost write-ahead log (WAL) from one that was moved into the database.
 *
 * SQLite moves the WAL into the database and deletes it when the last connection closes, also when
 * a thread is terminated or a tool has opened the database. Then nothing is missing. If anything
 * else deletes the WAL, acknowledged writes are lost.
 *
 * So writes are counted in generations. A completed checkpoint ends a generation, and the next
 * write begins another. The database stores the generation of its newest write (position-row.ts). A
 * file beside it, `N.db.witness`, stores the newest generation with an acknowledged write. A
 * database with that generation is complete.
 */
import { fdatasyncSync, fstatSync, ftruncateSync, writeSync } from 'node:fs'
import type Database from 'better-sqlite3'
import { openSync, readText } from '../platform/files.js'
import { exists } from '../platform/presence.js'
import { checksumOfRow } from './checksum.js'
import { accessErrorOf, createFile, openNewFile } from './file-access.js'
import type { MetaRow } from './meta-row.js'
import type { Position } from './position-row.js'
import { closeAfterSyncs, syncInBackground } from './sync-thread.js'

/**
 * The first generation after each opening of the database is a multiple of this number. Later ones
 * count up by 1.
 */
const GENERATIONS_PER_OPENING = 2 ** 20
/** Digits of the largest safe integer. */
const DIGITS = 16

/**
 * Returns the number (generation) of the first WAL after the database is opened. It is random, so
 * that the `.witness` file of another database, or of an old copy, never matches.
 *
 * @param random  Returns a uint32.
 */
export function firstGeneration(random: () => number): number {
  return (random() + 1) * GENERATIONS_PER_OPENING
}

/** True for the generation in which a database is opened. No write of it is acknowledged. */
export function isFirstOfOpening(generation: number): boolean {
  return generation % GENERATIONS_PER_OPENING === 0
}

/** True if `one` follows `other` in the same opening. Different openings have no order. */
export function isLaterInOpening(one: number, other: number): boolean {
  return one > other && one - other <= one % GENERATIONS_PER_OPENING
}

export function ackedGenerationPathOf(path: string): string {
  return `${path}.witness`
}

/**
 * Reads the number in the `.witness` file of the database at `path`; `undefined` if it is missing
 * or damaged.
 */
function readAckedGeneration(path: string): number | undefined {
  let text: string
  try {
    text = readText(ackedGenerationPathOf(path))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw accessErrorOf(ackedGenerationPathOf(path), error) ?? error
  }
  const generation = Number(text.slice(0, DIGITS))
  return text === textOf(generation) ? generation : undefined
}

/**
 * The `.witness` file, which stores the number (generation) of the newest WAL with an acknowledged
 * write. The file is kept open, so writes still work if its directory is moved.
 */
export class AckedGeneration {
  readonly #file: number

  constructor(path: string) {
    const witness = ackedGenerationPathOf(path)
    createFile(witness)
    // Without hard links or modes, `createFile` leaves the work to SQLite, which ignores this file.
    this.#file = exists(witness) ? openSync(witness, 'r+') : openNewFile(witness)
  }

  /** Returns once the value is on the disk. */
  write(generation: number): void {
    this.#overwrite(generation)
    fdatasyncSync(this.#file)
  }

  /** Like `write`, but the thread does not wait for the disk. */
  writeInBackground(generation: number): Promise<void> {
    this.#overwrite(generation)
    return syncInBackground(this.#file)
  }

  close(): void {
    closeAfterSyncs(this.#file)
  }

  /** Writes in place, so that a crash cannot leave the file empty. */
  #overwrite(generation: number): void {
    // Deno ignores the position 0 for a string. A stored file may have further lines, which go.
    const bytes = Buffer.from(textOf(generation), 'latin1')
    writeSync(this.#file, bytes, 0, bytes.length, 0)
    if (fstatSync(this.#file).size > bytes.length) ftruncateSync(this.#file, bytes.length)
  }
}

function textOf(generation: number): string {
  const checksum = checksumOfRow([generation]).toString(16).padStart(8, '0')
  return `${String(generation).padStart(DIGITS, '0')} ${checksum}\n`
}

/** True if the `.witness` file shows that a database of this generation needs no WAL. */
export function isWitnessed(path: string, generation: number): boolean {
  const acked = readAckedGeneration(path)
  // If the database is one generation ahead, its newest write was stored but never acknowledged.
  return acked !== undefined && (generation === acked || generation === acked + 1)
}

/** True if the `.witness` file shows a write that a state of this generation may lack. */
export function contradictsWitness(path: string, generation: number): boolean {
  const acked = readAckedGeneration(path)
  if (acked === undefined || isFirstOfOpening(acked) || generation === 0) return false
  return generation !== acked && generation !== acked + 1 && !isLaterInOpening(generation, acked)
}

/**
 * Why acknowledged writes may be missing from an open database; `undefined` if none are.
 *
 * @param hadWal  True if there was a WAL that was not empty before the database was opened.
 * @param isWalUndated  See `FileMatch`.
 */
export function lossOf(
  database: Database.Database,
  { clean }: MetaRow,
  { generation }: Position,
  hadWal: boolean,
  isWalUndated: boolean = false,
): string | undefined {
  if (isWalUndated) return checkPages(database, 'its WAL may be from another moment')
  if (clean || hadWal) return undefined
  const missing = 'its WAL is missing'
  if (!isWitnessed(database.name, generation)) return missing
  // The WAL may have been lost during a checkpoint. Then some pages are stale, so SQLite checks the
  // structure.
  return checkPages(database, missing)
}

function checkPages(database: Database.Database, suspicion: string): string | undefined {
  const found = database.pragma('quick_check(1)', { simple: true })
  return found === 'ok' ? undefined : `${suspicion}, and SQLite reports: ${String(found)}`
}
