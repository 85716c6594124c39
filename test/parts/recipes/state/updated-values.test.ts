// What an update stores: for frozen values, and for fields that `validate` hides.
import test from 'ava'
import { runInThisContext } from 'node:vm'
import { allowingChanges, mutableCopy } from '../../../../lib/recipes/state/frozen-values.js'
import {
  beforeReplacingInvalid,
  preserving,
} from '../../../../lib/recipes/state/preserve-fields.js'
import { fakeSession, warningsOf } from '../fake-session.js'

/** Hides each field `h`, and each item 'h'. */
const validate = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value), (name, part: unknown) => {
    if (name === 'h') return undefined
    return Array.isArray(part) ? part.filter((item) => item !== 'h') : part
  })
const [one, two, hidden] = [{ n: 1 }, { n: 2 }, { n: 1, h: 1 }]
const REFUSAL = 'an update of /p has written nothing, because'

test('preserve puts hidden data back where its place is clear, and refuses otherwise', (t) => {
  const context = { session: fakeSession(), path: '/p', validate, preserve: true }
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
  t.throws(() => preserving(context, hidden, { n: 1n })(one), {
    message: `${REFUSAL} 'validate' leaves out stored data, and its result is not JSON`,
  })
  t.throws(() => beforeReplacingInvalid(context), {
    message: `${REFUSAL} 'validate' refuses the stored value`,
  })
})

test('without preserve, only a real loss warns, once for each of 20 paths', (t) => {
  const advice = "The option 'preserve' keeps such data"
  const rows = [
    [hidden, two, true],
    [[hidden], [two], true],
    [hidden, hidden, false],
    [{ a: hidden }, {}, false],
    [one, {}, false],
    [undefined, one, false],
  ] as const
  for (const [stored, next, isLoss] of rows) {
    const complete = preserving(
      { session: fakeSession(), path: '/p', validate },
      stored,
      stored && validate(stored),
    )
    t.deepEqual(
      warningsOf(() => t.is(complete(next), next)),
      isLoss ? [`an update of /p drops stored fields that 'validate' leaves out. ${advice}`] : [],
    )
  }
  const session = fakeSession()
  const warnings = warningsOf(() => {
    for (let at = 0; at < 50; at++)
      beforeReplacingInvalid({ session, path: `/${at >> 1}`, validate })
  })
  t.deepEqual(warnings.slice(19), [
    `an update of /19 drops a stored value that 'validate' refuses. ${advice}`,
  ])
})

test('outside strict mode, a function runs again only if it may have lost an assignment', (t) => {
  const original = Object.freeze({ a: 1, b: Object.freeze([1]) })
  const same = JSON.stringify(original)
  let runs = 0
  const target = {
    update: (change: (value: object) => unknown): unknown =>
      allowingChanges(
        (value: object) => {
          runs += 1
          return change(value)
        },
        target,
        'update',
      )(original),
  }
  const run = (body: string): unknown => {
    const code = `(function (target, original) { return target.update((v) => { ${body} }) })`
    return (runInThisContext(code) as (...args: object[]) => unknown)(target, original)
  }
  const rows: [body: string, json: string | undefined, runs: number][] = [
    ['return null', 'null', 1],
    ['return { ...v }', same, 2],
    ['v.a = 2; return v', '{"a":2,"b":[1]}', 2],
    ['v.c = 2; return v', '{"a":1,"b":[1],"c":2}', 2],
    ['delete v.a; v.a = 1; return v', '{"b":[1],"a":1}', 2],
    ['v.b.length = 2; return v', '{"a":1,"b":[1,null]}', 2],
    ['v.b.pop(); return v', '{"a":1,"b":[]}', 2],
    ['return v === original ? v : 5', same, 3],
    ['return v === original ? undefined : 5', undefined, 2],
    ['v.a = 2; return v.a === 2 ? 5 : undefined', '5', 2],
    ['if (v === original) return v; throw new Error()', same, 2],
  ]
  const hooks = (): unknown => [
    Error.stackTraceLimit,
    Object.getOwnPropertyDescriptor(Error, 'prepareStackTrace'),
  ]
  const before = hooks()
  for (const [body, ...expected] of rows) {
    runs = 0
    t.deepEqual<unknown, unknown>([JSON.stringify(run(body)), runs], expected, body)
  }
  t.deepEqual(hooks(), before)
  t.throws(() => run('v.b.push(1)'), { name: 'TypeError' })
  t.throws(() => run('v.a = 2; if (v.a === 2) throw new Error("own"); return v'), {
    message: 'own',
  })
  const failing = (error: string): unknown =>
    run(`if (v === original) throw new ${error}; return 5`)
  for (const text of ['readonly property', 'Unable to delete property'])
    t.is(failing(`TypeError('${text}')`), 5)
  for (const error of ['TypeError("other")', 'Error("not extensible")'])
    t.throws(() => failing(error))
})

test('a mutable copy shares only the objects that their fields do not describe', (t) => {
  const accessor = {
    n: 1,
    get m() {
      return 2
    },
  }
  for (const part of [
    null,
    new Date(),
    accessor,
    { [Symbol('hidden')]: 1 },
    new (class extends Array {})(),
  ])
    t.is(mutableCopy([part])[0], part)
  const copy = mutableCopy([one, one])
  t.not(copy[0], one)
  t.is(copy[0], copy[1])
})
