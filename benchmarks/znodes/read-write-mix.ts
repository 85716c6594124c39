/**
 * The measure of ZooKeeper's paper: operations a second at 2, 10 and 100 reads per write, with 1
 * KiB. harness/options.ts has the arguments.
 *
 * Each contender has three replicas. In a mix, a client at each of them keeps many requests
 * outstanding. In the rows that only read or only write, one client at a follower calls. The
 * contenders `cache.get` and `getDataSync` are the listed members with those reads.
 */
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { listedMember } from '../harness/listed.js'
import { Member } from '../harness/member.js'
import {
  chosenOf,
  otherCheckout,
  ownCheckout,
  rounds,
  runMs,
  warmUpMs,
} from '../harness/options.js'
import { machineLine, median, printRow, printTable, record, spread } from '../harness/report.js'
import { READS_PER_WRITE, SYNC_READS, perSecondOf } from '../harness/run.js'
import type { Run, Writer } from '../harness/run.js'
import { warmUp } from '../harness/warm-up.js'
import { comparisonMissing, hasCurator, startZooKeepers } from '../rivals/zookeeper.js'

type Row = Pick<Run, 'outstanding' | 'isRead' | 'readsPerWrite'> & { readonly title: string }
type Contender =
  | 'listed'
  | 'directory'
  | 'other checkout'
  | 'ZooKeeper'
  | 'Curator'
  | (typeof SYNC_READS)[number]

/** Checkpoints and snapshots follow many writes. They must not slow the next contender. */
const PAUSE_MS = 300
const COLUMNS = [
  { title: 'calls a second', width: 44 },
  { title: 'rate', width: 10 },
  { title: 'listed ÷ this (range)', width: 24 },
]

const rows = chosenOf<Row>([
  { title: 'only writes, 1000 callers', outstanding: 1000 },
  { title: 'only writes, one caller', outstanding: 1 },
  { title: 'only reads, one caller', outstanding: 1, isRead: true },
  ...READS_PER_WRITE.map((readsPerWrite) => ({
    title: `${readsPerWrite} reads`,
    // With more callers, each would write only once or twice in a run, which distorts the mix.
    outstanding: 100,
    readsPerWrite,
  })),
])
const ensembles = new Map<Contender, readonly Writer[]>()

function readOf(contender: string): NonNullable<Run['read']> {
  return SYNC_READS.find((read) => read === contender) ?? 'getData'
}

function takesPart(contender: Contender, { readsPerWrite, isRead = false }: Row): boolean {
  if (readsPerWrite !== undefined) return true
  return contender === 'Curator' || readOf(contender) !== 'getData'
    ? isRead
    : contender !== 'directory'
}

async function rateOf(contender: Contender, row: Row): Promise<number> {
  const all = ensembles.get(contender)!
  const members = row.readsPerWrite === undefined ? [all.find(({ isLeader }) => !isLeader)!] : all
  const run = {
    ...row,
    bytes: 1024,
    durationMs: runMs,
    isCached: contender === 'Curator',
    read: readOf(contender),
  }
  return perSecondOf(await Promise.all(members.map((member) => member.run(run))))
}

async function compare(row: Row): Promise<void> {
  const contenders = [...ensembles.keys()].filter((contender) => takesPart(contender, row))
  const rates: Partial<Record<Contender, number[]>> = {}
  for (let round = 0; round < rounds; round += 1) {
    for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) {
      rates[contender] = [...(rates[contender] ?? []), await rateOf(contender, row)]
      if (row.outstanding > 1) await delay(PAUSE_MS)
    }
  }
  const { listed = [], ZooKeeper: rival = [], Curator: cached = [] } = rates
  for (const [contender, its] of Object.entries(rates)) {
    const title = `${contender}: ${row.title}`
    if (contender === 'listed' || contender === 'directory' || readOf(contender) !== 'getData')
      record({ title, warmUpMs, ours: its, rival, cached })
    const ratio =
      its === listed
        ? ''
        : spread(
            its.map((rate, round) => listed[round]! / rate),
            2,
          )
    printRow(COLUMNS, [title, Math.round(median(its)).toLocaleString('en'), ratio])
  }
}

async function startVivarium(contender: Contender, checkout: string): Promise<void> {
  const home = join(dir, String(ensembles.size))
  await mkdir(home)
  const members = [1, 2, 3].map(
    (id) =>
      new Member(contender === 'directory' ? { dir: home } : listedMember(home, id), checkout),
  )
  ensembles.set(contender, members)
  await Promise.all(members.map((member) => member.joined()))
}

console.log(`${machineLine()}\n`)
const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
try {
  await startVivarium('listed', ownCheckout)
  for (const read of SYNC_READS) ensembles.set(read, ensembles.get('listed')!)
  await startVivarium('directory', ownCheckout)
  if (otherCheckout !== undefined) await startVivarium('other checkout', otherCheckout)
  const missing = comparisonMissing()
  if (missing === undefined) {
    const servers = await startZooKeepers(join(dir, 'zookeeper'))
    ensembles.set('ZooKeeper', servers)
    if (hasCurator()) ensembles.set('Curator', servers)
    else console.log('Without Curator: install libcurator-recipes-java\n')
  } else console.log(`Without ZooKeeper: ${missing}\n`)
  // Java compiles for longer than V8, so ZooKeeper has two turns.
  const turns = [...ensembles.keys()].flatMap((each) =>
    each === 'ZooKeeper' ? [each, each] : each,
  )
  const runs = turns.map((each) =>
    rows.filter((row) => takesPart(each, row)).map((row) => () => rateOf(each, row)),
  )
  await warmUp(runs, warmUpMs)
  printTable(COLUMNS, [])
  for (const row of rows) await compare(row)
} finally {
  await Promise.all([...new Set(ensembles.values())].flat().map((writer) => writer.close()))
  await rm(dir, { recursive: true, force: true })
}
