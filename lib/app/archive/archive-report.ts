/**
 * Provides the status of an ensemble's automatic backups to `/status`, the console and
 * `vivarium status`. The leader's process writes the report to a file in its directory. Processes
 * of other directories derive it from a listing of the archive.
 */
import { join } from 'node:path'
import { clearTimeout, setTimeout, wallMs } from '../../shell/time/real-time.js'
import { HOST_FAULTS, ignore } from '../api/ignored-errors.js'
import type { ReplicaHandle } from '../session/session.js'
import { viewOf } from '../view/gateway-sessions.js'
import { overwriteJson, readJson, writeJson } from './own-directory.js'

export interface ArchiveReport {
  /**
   * The name of this ensemble's newest backup, and its time in ms since 1970. Absent if there is
   * none, or the archive has never answered.
   */
  readonly lastBackup?: string | undefined
  readonly savedAt?: number | undefined
  /** Why the last attempt has failed. Absent if it has succeeded. */
  readonly failure?: string | undefined
  /**
   * The backups that are never pruned, and that an operator must restore or delete
   * (`Listing.kept`).
   */
  readonly kept: readonly string[]
}

/**
 * Identifies the leader that has written a report. The report is valid only while that member
 * leads.
 */
interface Term {
  readonly clusterId: string
  readonly leader: number | undefined
}

interface Reporter {
  /** The report of this process, if it runs the leader. */
  ownReport(): ArchiveReport | undefined
  /** Builds a report from a listing of the archive. Never rejects. */
  fetchReport(): Promise<ArchiveReport>
}

const FILE = 'archiving-report.json'
/**
 * The leader rewrites the file at least this often. A file of twice this age is ignored, because it
 * is left from an earlier start that had an archive.
 */
export const RENEWAL_MS = 60_000
/**
 * The timeout for reading a report. If the disk or the archive hangs, the previous report is
 * returned.
 */
const ANSWER_MS_MAX = 1000

/** A part of the View's context. */
class ReportSource {
  read: (() => Promise<ArchiveReport | undefined>) | undefined
}

/**
 * Writes the report for the other processes of the leader's directory. Resolves with false if the
 * file cannot be written.
 *
 * @param mayCreate False if only an existing file may be written.
 */
export async function writeArchiveReport(
  dir: string,
  { clusterId, leader }: Term,
  report: ArchiveReport,
  mayCreate: boolean,
): Promise<boolean> {
  const [path, value] = [join(dir, FILE), { clusterId, leader, at: wallMs(), report }]
  return (await overwriteJson(path, value)) || (mayCreate && writeJson(path, value))
}

/**
 * Resolves with `undefined` unless the present leader runs in this directory, and has an archive.
 */
export async function readArchiveReport(
  dir: string,
  now: Term,
): Promise<ArchiveReport | undefined> {
  const path = join(dir, FILE)
  // The first read may overlap a write.
  const found: Partial<Term & { at: number; report: ArchiveReport }> =
    (await readJson(path)) ?? (await readJson(path)) ?? {}
  const isCurrent =
    found.clusterId === now.clusterId &&
    found.leader === now.leader &&
    wallMs() - (found.at ?? 0) < 2 * RENEWAL_MS
  return isCurrent && Array.isArray(found.report?.kept) ? found.report : undefined
}

/** @param reporter `undefined` without the option `archive`, and in an attached thread. */
export function bindArchiveReport(
  replica: ReplicaHandle,
  dir: string,
  reporter: Reporter | undefined,
): void {
  let last: ArchiveReport | undefined = reporter && { kept: [] }
  let reading: Promise<void> | undefined
  const read = async (): Promise<void> => {
    try {
      last = (await readArchiveReport(dir, replica.status())) ?? (await reporter?.fetchReport())
    } catch (error) {
      // The last report stays, and the next request reads again.
      ignore(error, 'read the report on backups', HOST_FAULTS)
    }
    reading = undefined
  }
  viewOf(replica)!.context.of(ReportSource).read = async () => {
    const own = reporter?.ownReport()
    if (own !== undefined) return own
    // Requests share one read, so that a hanging disk cannot use up libuv's threads.
    const shared = (reading ??= read())
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, ANSWER_MS_MAX)
      void shared.then(resolve).finally(() => clearTimeout(timer))
    })
    return last
  }
}

/** Resolves with `undefined` for a replica without an archive. */
export async function archiveReportOf(replica: ReplicaHandle): Promise<ArchiveReport | undefined> {
  return viewOf(replica)?.context.of(ReportSource).read?.()
}
