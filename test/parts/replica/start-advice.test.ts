/** What a refused start says about its directory, and what it advises. */
import test from 'ava'
import { INSTANCE_ID_MIN } from '../../../lib/core/protocol/descriptor.js'
import { objectionToStart } from '../../../lib/core/replica/start-rule.js'
import type {
  DatabaseSummary,
  DirectoryEvidence,
  SlotEvidence,
} from '../../../lib/core/replica/start-rule.js'

function slot(id: number, more: Partial<DatabaseSummary> = {}): SlotEvidence {
  const summary = { clusterId: 'a', voterIds: [1], hasVote: false, last: 26, decided: 0, ...more }
  return { id, files: [`${id}.db`], isHeld: false, summary }
}
const trace = (id: number): SlotEvidence => ({
  ...slot(id),
  files: [`${id}.db-wal`, `${id}.db.witness`],
  summary: undefined,
})
const held = (found: SlotEvidence): SlotEvidence => ({ ...found, isHeld: true })
const listed = (...voterIds: number[]) =>
  ({ asked: { kind: 'listed', id: 1, voterIds }, sizes: [] }) as const
const INSTANCE = { asked: { kind: 'instance' } } as const
const STARTS = /^$/

type Row = [SlotEvidence[], Partial<DirectoryEvidence>, RegExp]

function objectionTo(slots: SlotEvidence[], more: Partial<DirectoryEvidence> = {}): string {
  const found = objectionToStart({
    place: 'directory',
    dir: 'data',
    asked: { kind: 'shared', size: 1 },
    isVisitor: false,
    isInstance: false,
    sizes: [1],
    rescued: [],
    slots,
    ...more,
  })
  return found === undefined ? '' : `${found.situation}, ${found.code}: ${found.message}`
}

test('the advice after a loss recovers the newest intact copy', (t) => {
  const slots = [slot(2, { last: 25 }), slot(3), slot(4, { last: 27, mismatch: 'mixed' }), trace(5)]
  for (const order of [slots, slots.toReversed()])
    t.regex(
      objectionTo(order),
      /To get the data back, end all members, and choose the newest copy. 3.db ends at zxid 0x1a,.* run `vivarium recover --dir data --id 3 --lost 1 --after-token N`. To start without/,
    )
})

test('options that do not fit a directory are refused with the ones that do', (t) => {
  const empty = slot(1, { last: 0 })
  const rows: Row[] = [
    [
      [empty],
      { isInstance: true },
      /^instance, FOREIGN_REPLICA: data belongs to an instance.*`discover`. This directory has no data/,
    ],
    [[empty, slot(2)], { isInstance: true }, /`discover`$/],
    [[], { isInstance: true, rescued: ['a'] }, /`discover`$/],
    [[slot(1)], INSTANCE, STARTS],
    [[slot(INSTANCE_ID_MIN)], INSTANCE, STARTS],
    [[slot(2)], { ...INSTANCE, isInstance: true }, STARTS],
    [[slot(2)], INSTANCE, /^no instance, .* another kind of ensemble.* with `--size 1`/],
    [[slot(1), held(slot(2))], INSTANCE, /^no instance/],
    [[slot(1)], { ...INSTANCE, sizes: [1, 3] }, /^no instance/],
    [
      [slot(1)],
      { sizes: [2, 3, 5] },
      /^other size, .* of size 5, and size 1 .* `vivarium member size 1 --dir data`/,
    ],
    [
      [trace(1), slot(2), slot(3)],
      { sizes: [] },
      /^other member, .* contains 2.db, but neither .* `vivarium inspect --dir data`/,
    ],
    [[slot(1)], { sizes: [] }, STARTS],
    [[], { sizes: [] }, STARTS],
  ]
  for (const [slots, more, expected] of rows) t.regex(objectionTo(slots, more), expected)
})

test('a loss names the files that show it, and a command that fits them', (t) => {
  const backup = /run `vivarium backup --dir data --id \d+ FILE`/
  const [older, mixed] = [slot(1, { last: 15 }), { mismatch: 'torn', voterIds: [1, 2] }]
  const two = { asked: { kind: 'shared', size: 2 }, sizes: [] } as const
  const rows: Row[] = [
    [
      [older, slot(2), slot(3)],
      {},
      /^older voter, DAMAGED: data has lost .* 1.db ends at zxid 0xf, but newer ones are in 2.db, 3.db\. Nothing/,
    ],
    [[older, slot(2)], { ...INSTANCE, isInstance: true }, backup],
    [[slot(INSTANCE_ID_MIN)], {}, backup],
    [[slot(2, { voterIds: [2] })], {}, backup],
    [[slot(2, { voterIds: [1, 2, 3] })], {}, /--id 2 --lost 1,3 --after-token N`/],
    [
      [trace(1)],
      { ...two, rescued: ['a'] },
      /\(1.db, 2.db\) is missing .* left 1.db-wal, 1.db.witness, a there.* `vivarium recover` if/,
    ],
    [[slot(2)], listed(1), /If voters on other machines were added.* Otherwise end all/],
    [[slot(2, { voterIds: [2, 3] })], listed(1), /belongs to the voters 2, 3, so check/],
    [
      [slot(1, mixed), slot(2, mixed)],
      two,
      /^mixed files, DAMAGED: data .* \(1.db: torn; 2.db: torn\).* is a copy.* original is gone/,
    ],
    [[slot(1, mixed), trace(2)], two, /^mixed files/],
    [[slot(1, mixed)], {}, /^mixed files/],
    [[slot(1, mixed), held(slot(2, mixed))], two, STARTS],
    [[slot(1, mixed), slot(2)], two, STARTS],
    [[slot(1, { last: 0, voterIds: [2] }), slot(2)], { sizes: [] }, STARTS],
    [[held(slot(2))], {}, STARTS],
    [
      [trace(1), slot(2)],
      listed(1, 2),
      /^lost member, undefined: data has 1.db-wal, 1.db.witness, 2.db, but this member's database is missing/,
    ],
    [[held(trace(1))], listed(1, 2), STARTS],
    [[], listed(1, 2), STARTS],
  ]
  for (const [slots, more, expected] of rows) t.regex(objectionTo(slots, more), expected)
})
