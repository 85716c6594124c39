/** The rule of starts, for every combination of evidence. */
import { readFileSync } from 'node:fs'
import test from 'ava'
import { objectionToStart } from '../../../lib/core/replica/start-rule.js'
import type {
  DatabaseSummary,
  DirectoryEvidence,
  SlotEvidence,
} from '../../../lib/core/replica/start-rule.js'
import { subsetsOf } from '../../subsets.js'
import { rootPath } from '../../support.js'

const filesOf = (id: number): string[] => [`${id}.db`, `${id}.db-wal`, `${id}.db.witness`]

function slot(id: number, more: Partial<DatabaseSummary>, files = filesOf(id)): SlotEvidence {
  const summary = { clusterId: 'a', voterIds: [1], hasVote: id === 1, last: 0, decided: 0, ...more }
  return { id, files, isHeld: false, summary: files.includes(`${id}.db`) ? summary : undefined }
}

function situationOf(
  slots: SlotEvidence[],
  more: Partial<DirectoryEvidence> = {},
): string | undefined {
  return objectionToStart({
    place: 'directory',
    dir: 'data',
    asked: { kind: 'shared', size: 1 },
    isVisitor: false,
    isInstance: false,
    sizes: [1],
    rescued: [],
    slots: slots.filter(({ files, isHeld }) => isHeld || files.length > 0),
    ...more,
  })?.situation
}

test('any subset of the files of a service starts only with the database of a voter, or without a trace', (t) => {
  for (const voterIds of [[1], [1, 2], [1, 2, 3]])
    for (const left of subsetsOf([1, 2, 3].flatMap(filesOf))) {
      const slots = [1, 2, 3].map((id) =>
        slot(
          id,
          { voterIds, last: 9 },
          filesOf(id).filter((name) => left.includes(name)),
        ),
      )
      const sizes = [1, voterIds.length]
      const mayStart = left.length === 0 || voterIds.some((id) => left.includes(`${id}.db`))
      t.is(situationOf(slots, { sizes }), mayStart ? undefined : 'lost voters', left.join())
      t.is(situationOf(slots, { sizes, isVisitor: true }), undefined)
      t.is(
        situationOf(slots.with(0, { ...slots[0]!, isHeld: true, summary: undefined }), { sizes }),
        undefined,
      )
      const asked = { kind: 'shared', size: voterIds.length } as const
      if (!mayStart) t.truthy(situationOf(slots, { asked, sizes: [] }))
    }
})

test('a first start of two processes may be interrupted after any file', (t) => {
  const stepsOf = (id: number): SlotEvidence[] =>
    [0, 1, 2, 3].map((count) => slot(id, {}, filesOf(id).slice(0, count)))
  for (const voter of stepsOf(1))
    for (const observer of stepsOf(2)) t.is(situationOf([voter, observer]), undefined)
})

test('only a committed txn of the same cluster shows that the only voter is outdated', (t) => {
  const beside = (other: Partial<DatabaseSummary>, own: Partial<DatabaseSummary> = {}): unknown =>
    situationOf([slot(1, { last: 5, ...own }), slot(2, { last: 6, decided: 5, ...other })])
  t.is(beside({}), 'older voter')
  t.is(beside({ hasVote: true, decided: 6 }), 'older voter')
  t.is(beside({}, { last: 0, clusterId: '' }), 'lost voters')
  for (const other of [{ last: 5 }, { hasVote: true }, { clusterId: 'b' }, { voterIds: [1, 2, 3] }])
    t.is(beside(other), undefined)
  t.is(beside({}, { voterIds: [1, 2, 3] }), undefined)
})

test('mixed files are refused unless other voters can refill them', (t) => {
  const withMixed = (voterIds: number[], ...ids: number[]): unknown =>
    situationOf(
      [1, 2, 3].map((id) =>
        slot(id, { voterIds, last: 9, mismatch: ids.includes(id) ? 'mixed' : undefined }),
      ),
      { sizes: [1, voterIds.length] },
    )
  t.is(withMixed([1], 1), 'mixed files')
  t.is(withMixed([1], 2, 3), undefined)
  t.is(withMixed([1, 2, 3], 1), undefined)
  t.is(withMixed([1, 2, 3], 1, 3), 'mixed files')
})

test('a member without its database starts only if others may refill it', (t) => {
  const lost = [slot(1, {}, ['1.db-wal'])]
  const listed = (...voterIds: number[]): unknown =>
    situationOf(lost, { asked: { kind: 'listed', id: 1, voterIds }, sizes: [] })
  t.deepEqual(
    [listed(1), listed(1, 2, 3), listed(2)],
    ['lost voters', 'lost member', 'lost member'],
  )
  t.is(situationOf(lost, { asked: { kind: 'instance' }, isInstance: true }), 'lost member')
  const rescued = ['rescued-1.backup']
  t.is(situationOf([], { asked: { kind: 'instance' }, isInstance: true, rescued }), 'lost member')
})

test("an observer's data keeps a listed member without a database from founding", (t) => {
  const voterIds = [1, 2, 3]
  const listed = { asked: { kind: 'listed', id: 1, voterIds }, sizes: [] } as const
  const observer = slot(65_537, { voterIds, last: 9 })
  t.is(situationOf([observer], listed), 'lost member')
  t.is(situationOf([slot(1, { voterIds, last: 9 }), observer], listed), undefined)
  t.is(situationOf([slot(65_537, { voterIds })], listed), undefined, 'an unfinished first start')
})

test('any evidence in an archive prevents a silent empty start', (t) => {
  for (const left of subsetsOf(['backup', 'later', 'any', 'proof', 'heartbeat'])) {
    const file = (name: string): string | undefined => left.find((each) => each === name)
    const found = {
      place: 'archive',
      service: 's',
      claimedService: 's',
      unclaimedGeneration: undefined,
      hasStopped: true,
      backup: file('backup'),
      laterBackup: file('later'),
      anyBackup: file('backup') ?? file('later') ?? file('any'),
      proofOfBackup: file('proof'),
      heartbeat: file('heartbeat'),
    } as const
    const isPlain = left.length === 0 || (left.includes('backup') && !left.includes('later'))
    const objection = objectionToStart(found)
    t.is(objection === undefined, isPlain, left.join())
    t.is(objection?.code === undefined, isPlain || left.join() === 'heartbeat')
    t.is(objectionToStart({ ...found, hasStopped: false }), undefined)
    t.is(objectionToStart({ ...found, claimedService: '' })?.situation, 'other service')
    t.is(objectionToStart({ ...found, unclaimedGeneration: 1 })?.situation, 'lost claim')
  }
})

test('the manual has the situations of the rule of starts, in the same order', (t) => {
  const namesIn = (path: string, pattern: RegExp): unknown[] =>
    [...readFileSync(rootPath(path), 'utf8').matchAll(pattern)].map((match) => match[1])
  t.deepEqual(
    namesIn('docs/internals/starting.md', /^\| `(.+?)`/gm),
    namesIn('lib/core/replica/start-rule.ts', /(?:refuse\(|situation:)\s*'(.+?)'/g),
  )
})
