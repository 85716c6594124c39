/** The `meta` row: the identity of this database, and the state that consensus depends on. */
import type Database from 'better-sqlite3'
import type { Meta, Registry } from '../../core/zab/entry.js'
import { checksumOfRow } from './checksum.js'
import type { StorageIdentity } from './storage.js'

export interface MetaRow extends StorageIdentity {
  readonly meta: Meta
  /** Counts how often a replica has opened this database. */
  readonly incarnation: number
  /**
   * The damage for which the previous database was replaced. Kept until this replica may vote
   * again.
   */
  readonly damage: string | undefined
  /**
   * True if the database contains every acknowledged write even without a WAL. If false,
   * generation.ts decides whether a missing WAL means lost writes.
   */
  readonly clean: boolean
}

interface Row {
  readonly cluster_id: string
  readonly replica_id: number
  readonly voter_ids: string
  readonly database_id: string
  readonly voter: number
  readonly incarnation: number
  readonly accepted_epoch: number
  readonly current_epoch: number
  readonly registry: string
  readonly damage: string | null
  readonly clean: number
}

/** The consensus state of a new database: it holds no vote and has accepted no epoch. */
export function emptyMeta(clusterId: string, databaseId: string): Meta {
  return {
    clusterId,
    databaseId,
    voter: false,
    acceptedEpoch: 0,
    currentEpoch: 0,
    registry: { asOf: 0, voters: [] },
  }
}

/** True if the two rows have different lists of voters. */
export function haveOtherVoters(one: MetaRow | undefined, other: MetaRow | undefined): boolean {
  const [a, b] = [one, other].map((row) => String(row?.meta.registry.voterIds ?? row?.voterIds))
  return a !== b
}

export function writeMeta(database: Database.Database, value: MetaRow): void {
  const row = toRow(value)
  database
    .prepare(
      `INSERT OR REPLACE INTO meta (id, cluster_id, replica_id, voter_ids, database_id, voter, incarnation,
         accepted_epoch, current_epoch, registry, damage, clean, crc)
       VALUES (1, @cluster_id, @replica_id, @voter_ids, @database_id, @voter, @incarnation,
         @accepted_epoch, @current_epoch, @registry, @damage, @clean, @crc)`,
    )
    .run({ ...row, crc: checksumOfRow(valuesOf(row)) })
}

/** `undefined` if there is no such row or its checksum is wrong. */
export function readMeta(database: Database.Database): MetaRow | undefined {
  const row = database.prepare('SELECT * FROM meta WHERE id = 1').get() as
    | (Row & { readonly crc: number })
    | undefined
  if (row === undefined || row.crc !== checksumOfRow(valuesOf(row))) return undefined
  return {
    replicaId: row.replica_id,
    voterIds: JSON.parse(row.voter_ids) as number[],
    meta: {
      clusterId: row.cluster_id,
      databaseId: row.database_id,
      voter: row.voter === 1,
      acceptedEpoch: row.accepted_epoch,
      currentEpoch: row.current_epoch,
      registry: JSON.parse(row.registry) as Registry,
    },
    incarnation: row.incarnation,
    damage: row.damage ?? undefined,
    clean: row.clean === 1,
  }
}

function toRow({ meta, replicaId, voterIds, incarnation, damage, clean }: MetaRow): Row {
  return {
    cluster_id: meta.clusterId,
    replica_id: replicaId,
    // After a reconfiguration, this column holds the new voter ids.
    voter_ids: JSON.stringify(meta.registry.voterIds ?? voterIds),
    database_id: meta.databaseId,
    voter: meta.voter ? 1 : 0,
    incarnation,
    accepted_epoch: meta.acceptedEpoch,
    current_epoch: meta.currentEpoch,
    registry: JSON.stringify(meta.registry),
    damage: damage ?? null,
    clean: clean ? 1 : 0,
  }
}

/** The columns in the order in which the checksum includes them. */
function valuesOf(row: Row): readonly unknown[] {
  return [
    row.cluster_id,
    row.replica_id,
    row.voter_ids,
    row.database_id,
    row.voter,
    row.incarnation,
    row.accepted_epoch,
    row.current_epoch,
    row.registry,
    row.damage,
    row.clean,
  ]
}
