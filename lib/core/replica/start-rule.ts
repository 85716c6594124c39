/**
 * Decides whether a process may start with what it finds in its directory and in its archive.
 *
 * A service starts empty, or from an older state, only if nothing within its reach shows that a
 * newer one existed. Each `situation` is a row of the table in docs/internals/starting.md, in the
 * same order. The first one that applies wins.
 */
import { escaped } from '../base/brief.js'
import { shellQuote } from '../base/shell-quote.js'
import { INSTANCE_ID_MIN } from '../protocol/descriptor.js'
import type { Zxid } from '../protocol/zxid.js'

/** The name of a backup that a replica writes when it cannot put deleted files back. */
export const RESCUED_BACKUP: RegExp = /^rescued-[\w.-]+\.backup$/

const EMPTY_ARCHIVE = 'To start without data, give the service an empty archive'

/** What a stopped database says about itself. */
export interface DatabaseSummary {
  readonly clusterId: string
  readonly voterIds: readonly number[]
  readonly hasVote: boolean
  /** The end of the log; 0 if the database is empty. */
  readonly last: Zxid
  /** The log is known to be committed up to this zxid. */
  readonly decided: Zxid
  /** Set if its files are from different moments, so that it cannot be opened. */
  readonly mismatch?: string | undefined
}

export interface SlotEvidence {
  readonly id: number
  /** The names of its database, write-ahead log and witness, as far as they exist. */
  readonly files: readonly string[]
  /** True if a living process holds the slot. That process puts deleted files back. */
  readonly isHeld: boolean
  /** `undefined` if the database is missing, damaged or was not read. */
  readonly summary: DatabaseSummary | undefined
}

export interface DirectoryEvidence {
  readonly place: 'directory'
  readonly dir: string
  /** What the options of the process ask for. */
  readonly asked:
    | { readonly kind: 'shared'; readonly size: number }
    | { readonly kind: 'listed'; readonly id: number; readonly voterIds: readonly number[] }
    | { readonly kind: 'instance' }
  /** True for a command that never runs a voter. */
  readonly isVisitor: boolean
  /** True if `vivarium-instance.json` exists. */
  readonly isInstance: boolean
  /** The sizes in `ensemble.json`, the present one last; empty without that file. */
  readonly sizes: readonly number[]
  /** The slots that have files or are held. In a directory of listed members, only this one's. */
  readonly slots: readonly SlotEvidence[]
  /** The files that match `RESCUED_BACKUP`. */
  readonly rescued: readonly string[]
}

export interface ArchiveEvidence {
  readonly place: 'archive'
  /** The option `name`, and the service in the newest claim. */
  readonly service: string
  readonly claimedService: string | undefined
  /** The newest generation, if its claim is missing. */
  readonly unclaimedGeneration: number | undefined
  /** False while the ensemble that saves there may still run, so that files may yet arrive. */
  readonly hasStopped: boolean
  /** The owner's newest backup, or else `first.backup`. */
  readonly backup: string | undefined
  /** A backup of another history, with a greater zxid and a later time than the owner's files. */
  readonly laterBackup: string | undefined
  /** Any file whose name ends in `.backup`. */
  readonly anyBackup: string | undefined
  /** A file that is written only when the archive has a backup. */
  readonly proofOfBackup: string | undefined
  readonly heartbeat: string | undefined
}

/** Why a start is refused, or needs a warning. */
export interface Objection {
  readonly situation: string
  /** The code of the refusal; `undefined` if the process starts with a warning. */
  readonly code: 'DAMAGED' | 'FOREIGN_REPLICA' | 'FOREIGN_CLUSTER' | undefined
  readonly message: string
}

/** Returns `undefined` if nothing speaks against the start. */
export function objectionToStart(
  found: DirectoryEvidence | ArchiveEvidence,
): Objection | undefined {
  if (found.place === 'archive') return inArchive(found)
  return wrongOptions(found) ?? (found.isVisitor ? undefined : lostData(found))
}

function wrongOptions(found: DirectoryEvidence): Objection | undefined {
  const { dir, asked, isInstance, sizes, slots } = found
  const size = sizes.at(-1)
  const ids = slots
    .filter((slot) => hasDatabase(slot) && slot.id < INSTANCE_ID_MIN)
    .map(({ id }) => id)
  const unused =
    slots.every(isEmpty) && found.rescued.length === 0
      ? '. This directory has no data, as after a first start that did not finish. If the options are right, and no member elsewhere has data, move it aside, and start again'
      : ''
  const refuse = (situation: string, text: string): Objection => {
    return { situation, code: 'FOREIGN_REPLICA', message: `${dir} ${text}${unused}` }
  }
  if (asked.kind !== 'instance' && isInstance)
    return refuse('instance', 'belongs to an instance: join it with the option `discover`')
  const isConvertible = size === 1 && ids.includes(1) && !slots.some(({ isHeld }) => isHeld)
  if (asked.kind === 'instance' && !isInstance && ids.length > 0 && !isConvertible)
    return refuse(
      'no instance',
      'has the data of another kind of ensemble. With the option `discover`, a directory must be empty, or be an unused one of size 1. ' +
        'To take the data along, make a backup, and restore it with `--size 1` into a new directory',
    )
  if (asked.kind === 'shared' && size !== undefined && !sizes.includes(asked.size))
    return refuse(
      'other size',
      `belongs to an ensemble of size ${size}, and size ${asked.size} was asked for. ` +
        `Join with size ${size}. To change the size, run \`vivarium member size ${asked.size} --dir ${shellQuote(dir)}\` while its processes run`,
    )
  if (asked.kind === 'shared' && size === undefined && ids.length > 0 && !ids.includes(1))
    return refuse(
      'other member',
      `contains ${ids[0]}.db, but neither 1.db nor ensemble.json. If it belongs to a member that was configured with \`peers\`, pass that member's \`id\` and \`peers\` options. ` +
        `Otherwise files are missing: \`vivarium inspect --dir ${shellQuote(dir)}\` shows what is left`,
    )
  return undefined
}

function lostData(found: DirectoryEvidence): Objection | undefined {
  const { dir, asked, sizes, slots, rescued } = found
  const refuse = (situation: string, text: string, copies: readonly SlotEvidence[]): Objection => {
    return { situation, code: 'DAMAGED', message: `${dir} ${text}. ${adviceOn(found, copies)}` }
  }
  // The only voter stores each txn before it commits it, so no other database can be ahead.
  // Observers get only committed txns, but a voter that is being added gets proposals too.
  for (const { id, summary: own } of slots) {
    if (own?.voterIds.join() !== String(id)) continue
    const ahead = slots.filter(
      ({ summary: other }) =>
        other?.clusterId === own.clusterId &&
        other.voterIds.join() === String(id) &&
        (other.hasVote ? other.decided : other.last) > own.last,
    )
    if (ahead.length === 0) continue
    const text = `has lost acknowledged writes: the log of the only voter's ${id}.db ends at zxid 0x${own.last.toString(16)}, but newer ones are in ${ahead.map((slot) => `${slot.id}.db`).join(', ')}`
    return refuse('older voter', text, ahead)
  }

  const voterIds = votersIfAllHere(found)
  const traces = slots.filter((slot) => !slot.isHeld && !isEmpty(slot))
  const voters = slots.filter(({ id }) => voterIds?.includes(id) === true)
  const mayHaveData = voters.some((slot) => slot.isHeld || (hasDatabase(slot) && !isEmpty(slot)))
  // The options may be wrong, which the opening of that database reports.
  const areOtherVoters =
    sizes.length === 0 &&
    voters.some(({ summary }) => summary && summary.voterIds.join() !== voterIds?.join())
  // A majority of intact voters refills the others.
  const mixed = voters.flatMap(({ id, summary }) =>
    summary?.mismatch === undefined ? [] : `${id}.db: ${summary.mismatch}`,
  )
  const isStopped = !voters.some(({ isHeld }) => isHeld)
  if (
    voterIds !== undefined &&
    mixed.length >= voterIds.length / 2 &&
    isStopped &&
    !areOtherVoters
  ) {
    const message =
      `${dir} has mixed files, and may lack acknowledged writes (${mixed.join('; ')}). Nothing was changed. ` +
      'If the directory is a copy, stop the original, and copy it again into an empty directory. ' +
      'If the original is gone, or you want an older state, see "Files of different moments" in docs/running/faults.md'
    return { situation: 'mixed files', code: 'DAMAGED', message }
  }
  const left = [...traces.flatMap(({ files }) => files), ...rescued]
  if (voterIds !== undefined && left.length > 0 && !mayHaveData && !areOtherVoters) {
    const text = `has lost data: the database of each voter (${voterIds.map((id) => `${id}.db`).join(', ')}) is missing or empty, but an ensemble has left ${left.join(', ')} there`
    return refuse('lost voters', text, traces)
  }

  // Of an instance's slots, the one with the lowest id may vote.
  const main = asked.kind === 'listed' ? slots.find(({ id }) => id === asked.id) : slots[0]
  const isThere = main !== undefined && (main.isHeld || hasDatabase(main))
  if (asked.kind === 'shared' || isThere || left.length === 0) return undefined
  const message = `${dir} has ${left.join(', ')}, but this member's database is missing`
  return { situation: 'lost member', code: undefined, message }
}

function inArchive(found: ArchiveEvidence): Objection | undefined {
  const { service, claimedService = service, unclaimedGeneration, backup, laterBackup } = found
  if (unclaimedGeneration !== undefined) {
    const message = `the claim of generation ${unclaimedGeneration} is missing. Keep the archive, and begin an empty one with a copy of its last backup, named first.backup`
    return { situation: 'lost claim', code: 'DAMAGED', message }
  }
  if (claimedService !== service) {
    const message = `it belongs to the service ${quoted(claimedService)}, but the option 'name' of this one is ${quoted(service)}`
    return { situation: 'other service', code: 'FOREIGN_CLUSTER', message }
  }
  if (!found.hasStopped) return undefined
  if (backup !== undefined && laterBackup !== undefined) {
    const message =
      `${laterBackup} was saved after ${backup}: a copy of the service has outlived the original, as after a move to another machine. Each may have writes that the other lacks. ` +
      'To continue with the data of the copy, end it if it still runs, keep the archive, and begin an empty one with a copy of its last backup, named first.backup. ' +
      `If it was only a test, end it, and move the files *.other-*.backup out of the archive. ${EMPTY_ARCHIVE}`
    return { situation: 'later copy', code: 'FOREIGN_CLUSTER', message }
  }
  if (backup !== undefined) return undefined
  if (found.anyBackup !== undefined) {
    const message = `it has ${quoted(found.anyBackup)}, which no ensemble has saved there. Rename the file to first.backup to begin with its data, or move it out of the archive`
    return { situation: 'unknown backup', code: 'FOREIGN_CLUSTER', message }
  }
  if (found.proofOfBackup !== undefined) {
    const message = `it has no backup, but ${found.proofOfBackup} shows that it had one. Put its backups back, or copy the newest backup that you have into it, named first.backup. ${EMPTY_ARCHIVE}`
    return { situation: 'lost backups', code: 'DAMAGED', message }
  }
  if (found.heartbeat === undefined) return undefined
  const message = `the former ensemble has ended without a last save, and the archive has ${found.heartbeat} but no backup. The service starts empty`
  return { situation: 'never saved', code: undefined, message }
}

/** Returns the ids of all voters; `undefined` if other directories may have voters. */
function votersIfAllHere({ asked, sizes }: DirectoryEvidence): readonly number[] | undefined {
  if (asked.kind === 'shared')
    return Array.from({ length: sizes.at(-1) ?? asked.size }, (_, index) => index + 1)
  const isAlone = asked.kind === 'listed' && asked.voterIds.join() === String(asked.id)
  return isAlone ? asked.voterIds : undefined
}

/** Says how to get the data back from the newest of these slots, and how to start without it. */
function adviceOn({ dir, asked }: DirectoryEvidence, slots: readonly SlotEvidence[]): string {
  const [best] = slots
    .flatMap(({ id, summary }) => (summary === undefined ? [] : { id, ...summary }))
    .filter(({ mismatch }) => mismatch === undefined)
    .sort((a, b) => b.last - a.last)
  if (asked.kind === 'listed' && best !== undefined && !best.voterIds.includes(asked.id))
    return `Nothing was changed. That data belongs to the voters ${best.voterIds.join(', ')}, so check the options \`id\` and \`peers\`. To start without it, move the directory aside`
  const from = `--dir ${shellQuote(dir)} --id ${best?.id}`
  let recovery =
    'run `vivarium recover` if `vivarium inspect` shows an intact database, or else move the directory aside, and pass a backup to `vivarium restore`'
  if (best !== undefined) {
    const lost = best.voterIds.filter((id) => id !== best.id)
    const command =
      asked.kind === 'instance' || best.id >= INSTANCE_ID_MIN || lost.length === 0
        ? `\`vivarium backup ${from} FILE\`, move the directory aside, and pass that file to \`vivarium restore\``
        : `\`vivarium recover ${from} --lost ${lost.join()} --after-token N\``
    // The process of that database may have left long ago.
    recovery = `choose the newest copy. ${best.id}.db ends at zxid 0x${best.last.toString(16)}, and may be old. If a backup or the archive is newer (\`vivarium restore --check\` shows its zxid), move the directory aside, and restore that. If not, run ${command}`
  }
  const condition =
    asked.kind === 'listed'
      ? 'If voters on other machines were added, move the directory aside, and start this member with all voters in `peers`. Otherwise'
      : 'To get the data back,'
  return `Nothing was changed. ${condition} end all members, and ${recovery}. To start without that data, move the directory aside`
}

function hasDatabase({ id, files }: SlotEvidence): boolean {
  return files.includes(`${id}.db`)
}

function isEmpty({ summary }: SlotEvidence): boolean {
  return summary?.last === 0
}

function quoted(text: string): string {
  return escaped(JSON.stringify(text))
}
