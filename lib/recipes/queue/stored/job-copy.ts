/**
 * A process's in-memory copy of the jobs of one queue, with the order in which they are offered.
 */
import { TransientSet } from '../../../core/base/transient.js'
import type { Stat } from '../../common/persistent-watch.js'
import type { LargeRef } from '../../log/chunks.js'
import { LogCopy } from '../../log/log-copy.js'
import type { CheckpointHead, CommandBatch } from '../../log/log-znodes.js'
import { checkVersion, withLargeCommand } from '../table/commands.js'
import type { Result, StoredCommands } from '../table/commands.js'
import { JobOrder } from '../table/job-order.js'
import type { Head, Row } from '../table/job-records.js'
import { JobTable } from '../table/job-table.js'
import type { Job, Segment } from '../table/job.js'
import { TableLimit } from './table-limit.js'

export class JobCopy extends LogCopy<JobTable, Result> {
  order: JobOrder = new JobOrder(this.table)
  /** Called while a new batch is applied, so it must not read the table. */
  onChange: ((job: Job) => void) | undefined
  /** Like `onChange`. A reload does not repeat it, and skips what only a checkpoint has. */
  onOutcome: ((job: Job, isSuccess: boolean) => void) | undefined
  /** Called if a batch of this process has freed a segment. */
  onUnused: ((segment: Segment) => void) | undefined
  /** The ids of this process's batches in flight. */
  readonly ownBatches: TransientSet<string | number> = new TransientSet()
  readonly limit: TableLimit = new TableLimit(this.log.session)
  /** The number of rows in the checkpoint of the last load. */
  checkpointRows = 0
  protected readonly isObserved = false
  #isOwnBatch = false
  #isNewBatch = false
  #newestZxid = 0

  override close(): void {
    this.count(undefined)
    super.close()
    this.order = new JobOrder(this.table, this.order)
  }

  protected createTable(): JobTable {
    return new JobTable()
  }

  protected beginLoad(): undefined {
    this.checkpointRows = 0
    const order = (this.order = new JobOrder(this.table, this.order))
    this.table.listener = {
      onChange: (job) => {
        order.update(job)
        this.onChange?.(job)
      },
      onOutcome: (job, isSuccess) => void (this.#isNewBatch && this.onOutcome?.(job, isSuccess)),
      onUnused: (segment) => void (this.#isOwnBatch && this.onUnused?.(segment)),
    }
  }

  protected override loadHead(head: CheckpointHead & Head): void {
    checkVersion(head.version)
    super.loadHead(head)
    this.table.lastNumber = head.lastNumber
    this.checkpointRows = head.keys
  }

  protected loadRows(rows: readonly Row[]): void {
    for (const row of rows) this.table.load(row)
  }

  protected applyBatch(
    { commands, seen }: CommandBatch<StoredCommands>,
    { ctime, czxid }: Stat,
  ): Result[] {
    this.#isOwnBatch = this.ownBatches.has(seen)
    this.#isNewBatch = czxid > this.#newestZxid
    if (this.#isNewBatch) this.#newestZxid = czxid
    return this.table.apply(withLargeCommand(commands, this.#readChunks), ctime, String(seen))
  }

  readonly #readChunks = (ref: LargeRef): Buffer[] | undefined => this.readChunks(ref)

  protected count(table: JobTable | undefined): void {
    this.limit.count(table)
  }
}
