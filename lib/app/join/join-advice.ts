/**
 * The advice in the warning of a `join` that waits. It must be safe to follow in every state of the
 * directory.
 */
import { readdirSync } from 'node:fs'
import type { GivenEnsemble } from './join-options.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'
import { namesLostData } from '../../core/protocol/lost-quorum.js'
import { shellQuote } from '../../core/base/shell-quote.js'
import { ignore } from '../api/ignored-errors.js'

/** Matches the file of a database, or of a damaged database that was renamed. */
const DATABASE = /^\d+\.db(\.damaged)?$/
/**
 * `waitingFor` contains these words only if the replica has no data, and every connected voter has
 * reported the same.
 */
const MAY_BE_NEW = 'if the ensemble is new'
/**
 * An instance's `waitingFor` begins with these words only if the instance has no data, and has seen
 * none elsewhere.
 */
const SILENT = 'an answer from'
const FIRST_ROLLOUT =
  '. A first start needs every listed address, so a rollout that adds Vivarium cannot end. Only if no instance of this service has ever had Vivarium running, ' +
  'end the old ones first: scale to 0, or deploy once with the strategy Recreate. Otherwise keep them, because they may have the data'
const FROM_ARCHIVE =
  '. Members with the option `peers` neither start empty beside the data of their archive, nor restore it by themselves. ' +
  'Only if no member has data, end all, and move their directories aside. Then pass the newest backup to `vivarium restore`, or give them an empty archive'

/** Returns sentences that continue the warning; '' if there is no advice. */
export function adviceFor(
  reported: ReplicaStatus,
  ensemble: GivenEnsemble,
  dir: string,
  hasArchive: boolean,
): string {
  const { id, connected, voters, established, waitingFor = '' } = reported
  if (ensemble.kind === 'discover') return waitingFor.startsWith(SILENT) ? FIRST_ROLLOUT : ''
  if (ensemble.kind === 'listed') {
    const lacksData = reported.clusterId === '' && namesLostData(waitingFor)
    if (id === ensemble.id) return hasArchive && lacksData ? FROM_ARCHIVE : ''
    return (
      `. Another process of this directory is replica ${ensemble.id}. This process joins when the other process ends, or earlier as an observer: ` +
      'over TCP this needs ports from 49152 on that the other members can reach'
    )
  }
  const names = databasesIn(dir)
  if (established || names.length === 0) return ''
  const present = voters.filter((voter) => voter === id || connected.includes(voter))
  const empty = [id, ...present].map((each) => `${each}.db`)
  const missing = voters.length - present.length
  const isNew = waitingFor.includes(MAY_BE_NEW) && names.every((name) => empty.includes(name))
  if (isNew && missing > 0) {
    return (
      `. Start ${missing} more processes that join this directory. If you want fewer than ${voters.length}, ` +
      'end them all and join another directory with `size: 1`, which needs only one process'
    )
  }
  // With all databases in place, the start is only slow.
  const isComplete = voters.every((voter) => names.includes(`${voter}.db`))
  if (reported.role !== 'looking' || (isComplete && !namesLostData(waitingFor))) return ''
  return `. The directory contains ${names.join(', ')}. Keep all its files: \`vivarium inspect --dir ${shellQuote(dir)}\` shows which of them have data`
}

function databasesIn(dir: string): string[] {
  try {
    return readdirSync(dir).filter((name) => DATABASE.test(name))
  } catch (error) {
    // The directory was moved, or cannot be read.
    ignore(error, 'list the databases', 'ENOENT')
    return []
  }
}
