/**
 * Writes of three members that are linked over TCP, with TLS beside without. The two ensembles take
 * turns.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../test/support.js'
import { Authority, HAS_OPENSSL } from '../../test/parts/tls/authority.js'
import { Member } from '../harness/member.js'
import { machineLine, median, printTable } from '../harness/report.js'
import { perSecondOf } from '../harness/run.js'

const ROUNDS = 9
const WARM_UPS = 3
const RUN_MS = 600
const IDS = [1, 2, 3]
const OUTSTANDING = [1, 1000]

async function startEnsemble(dir: string, authority?: Authority): Promise<Member[]> {
  const first = await freePorts(IDS.length)
  const addressOf = (id: number): string => `tcp://127.0.0.1:${first + id - 1}`
  const peers = Object.fromEntries(IDS.map((id) => [id, addressOf(id)]))
  const tls = authority && { ...authority.issue('member', 'IP:127.0.0.1'), ca: authority.ca }
  const members = IDS.map((id) => {
    return new Member({
      dir: join(dir, String(id)),
      id,
      listen: addressOf(id),
      peers,
      tls,
      insecure: tls === undefined,
    })
  })
  await Promise.all(members.map((member) => member.joined()))
  return members
}

async function compare(plain: readonly Member[], encrypted: readonly Member[]): Promise<void> {
  const rows: string[][] = []
  for (const outstanding of OUTSTANDING) {
    const run = { outstanding, bytes: 1024, durationMs: RUN_MS }
    const rates: [number, number][] = []
    for (let round = -WARM_UPS; round < ROUNDS; round += 1) {
      const without = perSecondOf(await Promise.all(plain.map((member) => member.run(run))))
      const withTls = perSecondOf(await Promise.all(encrypted.map((member) => member.run(run))))
      if (round >= 0) rates.push([without, withTls])
    }
    rows.push([
      `1 KiB, ${outstanding} outstanding at each`,
      median(rates.map(([without]) => without)).toFixed(0),
      median(rates.map(([, withTls]) => withTls)).toFixed(0),
      median(rates.map(([without, withTls]) => withTls / without)).toFixed(2),
    ])
  }
  const columns = [
    { title: 'writes per second over TCP', width: 42 },
    { title: 'plain', width: 10 },
    { title: 'with TLS', width: 10 },
    { title: 'ratio', width: 8 },
  ]
  printTable(columns, rows)
}

console.log(machineLine())
if (HAS_OPENSSL) {
  console.log('\nLinks between members, with TLS beside without.\n')
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
  const authority = new Authority('benchmark')
  const members: Member[] = []
  try {
    const plain = await startEnsemble(join(dir, 'plain'))
    members.push(...plain)
    const encrypted = await startEnsemble(join(dir, 'encrypted'), authority)
    members.push(...encrypted)
    await compare(plain, encrypted)
  } finally {
    await Promise.all(members.map((member) => member.close()))
    authority.remove()
    await rm(dir, { recursive: true, force: true })
  }
} else {
  console.log('\nWithout TLS: the command openssl is missing.')
}
