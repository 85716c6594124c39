/**
 * The answers of the console's routes as its page receives them. The scripts in `lib/admin/page`
 * import these types in their comments, and `.build/tsconfig.page.json` checks them.
 */
import type { StatusReport } from '../replica-pages.js'
import type { DeletionReport } from './deletion-report.js'
import type { History } from './history.js'
import type { LimitKeyReport, StoreKeyReport } from './key-report.js'
import type { MembersReport } from './member-report.js'
import type { OverviewReport } from './overview-report.js'
import type { QueueReport } from './queue-report.js'
import type { RecipesReport } from './recipe-report.js'
import type { BulkReport, ChangeReport, RunReport, progressOf } from './recipe-writes.js'
import type { SearchReport } from './search-report.js'
import type { SessionsReport } from './session-report.js'
import type { ZnodeReport } from './znode-report.js'

/**
 * A value after `JSON.stringify` and `JSON.parse`. What JSON cannot carry becomes `unknown`, so the
 * page cannot use it.
 */
type Json<T> = T extends { toJSON(): infer Form }
  ? Form
  : T extends bigint | Uint8Array | Error | ReadonlySet<unknown> | ReadonlyMap<unknown, unknown>
    ? unknown
    : T extends object
      ? { [Key in keyof T]: Json<T[Key]> }
      : T

type WithAccess<Report> = Json<Report> & { readonly canWrite: boolean }

/** The answer to a GET, by path. */
export interface Reads {
  status: Json<StatusReport>
  'api/deletion': WithAccess<DeletionReport>
  'api/history': Json<ReturnType<History['since']>>
  'api/limit': WithAccess<LimitKeyReport>
  'api/members': Json<MembersReport>
  'api/overview': WithAccess<OverviewReport>
  'api/progress': WithAccess<ReturnType<typeof progressOf>>
  'api/queue': WithAccess<QueueReport>
  'api/recipes': WithAccess<RecipesReport>
  'api/search': Json<SearchReport>
  'api/sessions': Json<SessionsReport>
  'api/store': WithAccess<StoreKeyReport>
  'api/znode': WithAccess<ZnodeReport>
}

/** The answer to a write, by path. It is `unknown` where the page does not read it. */
export interface Writes {
  'api/dead-letter': Partial<ChangeReport>
  'api/item': ChangeReport
  'api/limit': unknown
  'api/queue': BulkReport
  'api/schedule': RunReport
  'api/stored-schedule': ChangeReport
  'api/znode': unknown
}

export type Status = Reads['status']
export type Sample = Reads['api/history']['samples'][number]
export type Member = Reads['api/members']['members'][number]
export type Overview = Reads['api/overview']
export type QueueRow = Overview['queues']['rows'][number]
export type ScheduleRow = Overview['schedules']['rows'][number]
export type StoreRow = Overview['stores']['rows'][number]
export type Row = Pick<QueueRow, 'path' | 'name'>
export type Queue = Reads['api/queue']
export type Item = Queue['items'][number]
export type StoredSchedule = NonNullable<Queue['storedSchedules']>[number]
export type Deletion = Reads['api/deletion']
export type Recipe = Reads['api/recipes']['recipes'][number]
export type Contender = Recipe['holders'][number]
export type Schedule = NonNullable<Recipe['schedule']>
export type Session = Reads['api/sessions']['sessions'][number]
export type Znode = Reads['api/znode']
