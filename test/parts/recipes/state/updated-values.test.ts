// What an update stores: its copy of the value, and the fields that `validate` hides.
import test from 'ava'
import { copierOf, ownCopy } from '../../../../lib/recipes/state/own-copies.js'
import { preserving } from '../../../../lib/recipes/state/preserve-fields.js'

/** Hides each field `h`, and each item 'h'. */
const validate = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value), (name, part: unknown) => {
    if (name === 'h') return undefined
    return Array.isArray(part) ? part.filter((item) => item !== 'h') : part
  })
const [one, two, hidden] = [{ n: 1 }, { n: 2 }, { n: 1, h: 1 }]
const REFUSAL = 'an update of /p has written nothing, because'

test('an update puts hidden data back where its place is clear, and refuses otherwise', (t) => {
  const context = { path: '/p', validate }
  const rows: [stored: unknown, next: unknown, whole?: unknown][] = [
    [hidden, two, { n: 2, h: 1 }],
    [hidden, {}, { h: 1 }],
    [hidden, { h: 2 }, { h: 2 }],
    [hidden, null, null],
    [hidden, [2], [2]],
    [hidden, Buffer.of(1), Buffer.of(1)],
    [
      { a: hidden, b: null },
      { a: two, b: null },
      { a: { n: 2, h: 1 }, b: null },
    ],
    [{ a: hidden }, { b: two }, { b: two }],
    [{ a: one, h: 1 }, { b: one }, { b: one, h: 1 }],
    [{ a: hidden }, { a: one, b: one }, { a: hidden, b: one }],
    [{ a: hidden }, { b: one }],
    [{ a: hidden }, { b: { n: 1, m: 2 } }],
    [{ a: hidden, b: two }, { a: two }],
    [{ a: hidden, b: two }, { b: one }],
    [
      { a: [hidden], b: [] },
      { a: [], b: [one] },
    ],
    [
      [hidden, two],
      [two, one, 3],
      [two, hidden, 3],
    ],
    [[hidden, two], [two], [two]],
    [
      [hidden, two],
      [one, 3],
      [hidden, 3],
    ],
    [
      [hidden, one],
      [one, one],
      [hidden, one],
    ],
    [[hidden, one], [one]],
    [[hidden], [two]],
    [[hidden], 5, 5],
    [[1, 'h'], [1], [1, 'h']],
    [{ a: [1, 'h'] }, { a: [1, 2] }],
  ]
  const message = `${REFUSAL} its result has no clear place for stored data that 'validate' leaves out`
  for (const [at, [stored, next, whole]] of rows.entries()) {
    const complete = preserving(context, stored, validate(stored))
    if (whole === undefined)
      t.throws(() => complete(next), { code: 'BAD_DATA', message }, `row ${at}`)
    else t.deepEqual(complete(next), whole, `row ${at}`)
  }
  t.deepEqual(preserving(context, [1], [1, 2])([3]), [3])
  const shown = { a: { ...one }, b: { ...one } }
  const complete = preserving(context, { a: hidden, b: one }, shown)
  t.deepEqual(complete({ ...shown }), { a: hidden, b: one })
  t.throws(() => complete({ a: shown.b, b: shown.a }), { message })
  t.throws(() => preserving(context, hidden, { n: Symbol('n') })(one), {
    message: `${REFUSAL} 'validate' leaves out stored data, and its result cannot be stored`,
  })
})

test('an update keeps typed values whole, and loses nothing that is hidden in a map', (t) => {
  const context = {
    path: '/p',
    validate: (value: unknown) => ({ ...(value as object), h: undefined }),
  }
  const typed = (n: number) => ({
    date: new Date(n),
    map: new Map([[n, n]]),
    set: new Set([n]),
    bytes: Buffer.alloc(3 - n),
    list: [BigInt(n), NaN],
  })
  t.deepEqual(preserving(context, { ...typed(1), h: 1 }, typed(1))(typed(2)), { ...typed(2), h: 1 })
  const mapOf = (item: object) => ({ map: new Map([['k', item]]) })
  const complete = preserving({ path: '/p', validate: () => 1 }, mapOf(hidden), mapOf(one))
  t.deepEqual(complete({ ...mapOf(one), n: 1 }), { ...mapOf(hidden), n: 1 })
  t.throws(() => complete(mapOf(two)), { code: 'BAD_DATA' })
})

test('a copy shares only the objects that their fields do not describe', (t) => {
  const accessor = {
    n: 1,
    get m() {
      return 2
    },
  }
  for (const part of [
    null,
    new URL('file:///'),
    accessor,
    { [Symbol('hidden')]: 1 },
    new (class extends Array {})(),
  ])
    t.is(ownCopy([part])[0], part)
  const copy = ownCopy([one, one])
  t.not(copy[0], one)
  t.is(copy[0], copy[1])
})

test('a change to a date, a map, a set or bytes reaches no other copy', (t) => {
  const make = () => ({
    date: new Date(1),
    map: new Map([[{ n: 1 }, [1]]]),
    set: new Set([{ n: 1 }]),
    bytes: Buffer.of(1),
  })
  const copy = copierOf(make)
  const { date, map, set, bytes } = copy()
  date.setTime(2)
  bytes.fill(2)
  for (const [key, list] of map) key.n = list.push(2)
  for (const item of set) item.n = 2
  t.deepEqual(copy(), make())
})
