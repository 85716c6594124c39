/** Declares a test in which rollouts change the secret of writing processes, and change it back. */
import test from 'ava'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { JoinOptions } from 'vivarium'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import { compare } from './ledger.js'
import { HANG_MS, Member } from './member.js'

type Version = Pick<JoinOptions, 'secret' | 'acceptSecret'>

const OLD: Version = { secret: 'old secret of the test' }
const BOTH: Version = { secret: 'new secret of the test', acceptSecret: 'old secret of the test\n' }
const NEW: Version = { secret: 'new secret of the test' }

/** Returns the options of the n-th process, from 0 on. It replaces the process n - 3. */
type PlaceOf = (n: number, root: string, port: number) => JoinOptions

export function testSecretChange(kind: string, placeOf: PlaceOf): void {
  test.serial(
    `${kind} change their secret in two rollouts and roll both back, with nothing lost`,
    async (t) => {
      t.timeout(5 * HANG_MS)
      const root = temporaryDirectory(t)
      const notes = join(root, 'notes')
      const port = await freePorts(15)
      let started = 0
      const start = (secrets: Version, place = placeOf(started++, root, port)) => {
        const options = { ...place, ...secrets, sessionTimeout: 60_000 }
        return new Member(t, { notes, options }, root)
      }
      const members = [start(OLD), start(OLD), start(OLD)]
      const written = (): Promise<void> => {
        const before = members.map(({ report }) => report?.writes ?? 0)
        const writes = ({ report }: Member, index: number): boolean =>
          (report?.writes ?? 0) > before[index]! + 10 && report?.status.settled !== false
        return eventually(`all write after ${started} starts`, () => members.every(writes), HANG_MS)
      }
      const rollOut = async (version: Version): Promise<void> => {
        for (let step = 0; step < 3; step += 1) {
          members.push(start(version))
          await written()
          await members.shift()!.end('leave')
          await written()
        }
      }
      await written()
      await rollOut(BOTH)
      await rollOut(NEW)

      const refusals = (): number =>
        members.reduce((sum, { report }) => sum + (report?.metrics['refused.BAD_PROOF'] ?? 0), 0)
      const before = refusals()
      const outdated = start(OLD, placeOf(started, root, port))
      await eventually('the old secret is refused', () => refusals() > before + 10, HANG_MS)
      t.is(outdated.report, undefined)
      await outdated.end('kill')

      await rollOut(BOTH)
      await rollOut(OLD)
      for (const member of members) member.send('rest')
      const agree = (): boolean =>
        members.every(
          ({ report }) =>
            report?.counters && report.status.digest === members[0]!.report?.status.digest,
        )
      await eventually('all rest with the same state', agree, HANG_MS)
      const tally = compare(readFileSync(notes, 'utf8'), members[0]!.report!.counters!)
      t.log(tally)
      t.deepEqual(tally.failures, [])
    },
  )
}
