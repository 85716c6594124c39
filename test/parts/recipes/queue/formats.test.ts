// The names and records that a queue stores. All releases must agree on them.
import test from 'ava'
import { op } from '../../../../lib/index.js'
import {
  listedSchedule,
  parseSchedule,
  parseTimer,
  scheduleWrites,
} from '../../../../lib/recipes/queue/schedules/schedule-format.js'
import * as old from '../../../../lib/recipes/queue/migration/old-format.js'

const NAME = 'item-0100-0000000007'

const inFolder = (folder: string) => (name: string) => old.roleOf(folder, name)

/** For each parser: the texts that it accepts, and near misses. */
const GRAMMARS: Record<string, [(text: string) => unknown, string, string]> = {
  item: [
    inFolder('items'),
    `${NAME} item-1-12345678901 item-1-12.34 item-1-after-5-tz0-f1-c2-12.34`,
    `x${NAME} ${NAME}x item-12345-1.1 item-1-123456789 item-1-id=a@b,1.1 item-1-key=k,1.1`,
  ],
  'marker or keep-alive node': [
    inFolder('temporary'),
    'id=ab, key=ab,12.34, anchor-12-34 anchor--12-3',
    'xid=a, id=a,x id=, id=a@b, key=a, key=a,1, anchor-1',
  ],
  'retry record': [
    inFolder('retries'),
    `${NAME} ${NAME}@1-2 delay-12.5-1-2`,
    'xdelay-1-2-3 delay-x-1-2 delay-12 paused',
  ],
  'dead letter': [inFolder('dead'), `${NAME}-12`, `${NAME} item-x-1`],
  'completed job': [
    inFolder('completed'),
    '1800000000000.34 id=ab,12.34',
    '1.2 x1.2 12 id=a@b,1.2',
  ],
  timer: [parseTimer, 'a@b@12,-3-4-', '@1,2 a@1, a@x,1 a@1,2x'],
}

for (const [kind, [parse, valid, invalid]] of Object.entries(GRAMMARS)) {
  test(`only the exact name of a queue's ${kind} is recognized`, (t) => {
    t.is(
      `${valid} ${invalid}`
        .split(' ')
        .filter((text) => Boolean(parse(text)))
        .join(' '),
      valid,
    )
  })
}

test("the parts of a queue's names are read as they were written", (t) => {
  t.deepEqual(parseTimer('a@b@12,3'), { record: 'a@b', nextAt: 12 })
  for (const [text, stored] of [
    ['', '%'],
    ['a/b,c@d%', 'a%2Fb%2Cc%40d%25'],
    ['%h', '%25h'],
    ['日😀', '日%uD83D%uDE00'],
    ['%hLHl2', '%hLHl2'],
  ] as const) {
    const { idMarker, keyMarker } = old.parseItem(`item-1-id=${stored},key=${stored},1.2,3.4`)!
    t.deepEqual([old.textOfMarker(idMarker), old.textOfMarker(keyMarker)], [text, text])
  }
})

test("a queue's schedule is read only from a valid record", (t) => {
  const valid = { id: 'a', when: { every: 1000 }, revision: '1-2', nextAt: 0 }
  const parse = (fields: object) =>
    parseSchedule(Buffer.from(`${JSON.stringify({ ...valid, ...fields })}\nx\ny`))
  const line =
    '{"id":"a","when":{"every":1000},"missed":"once","priority":100,"revision":"1-2","nextAt":0}'
  t.deepEqual(scheduleWrites('/q', parse({})!, 'create'), [
    op.create('/q/schedules/a', Buffer.from(`${line}\nx\ny`)),
    op.create('/q/timers/a@0,1-2', ''),
  ])
  t.like(listedSchedule(parse({})!), { lastAt: undefined, skipped: undefined })
  t.like(listedSchedule(parse({ revision: '1-2-', lastAt: 5 })!), {
    overlap: false,
    skipped: 0,
    lastAt: new Date(5),
  })
  t.truthy(parse({ isTemporary: false }))
  t.false(parse({ overlap: false })?.definition.overlap)
  t.like(parse({ revision: '-1-2' }), { definition: { overlap: undefined } })
  const invalid = {
    revision: [1, '', 'x1', '1x', '1'.repeat(65)],
    nextAt: [undefined, '1', -1, 0.5, 9e15],
    lastAt: [-1],
    skipped: [0.5],
    when: [undefined],
  }
  for (const [field, values] of Object.entries(invalid))
    for (const value of values) t.is(parse({ [field]: value }), undefined, `${field}: ${value}`)
})
