// Cron expressions: no time is lost or doubled when the clocks are changed.
import test from 'ava'
import { Cron } from '../../../../lib/recipes/jobs/cron.js'

const HOUR = 3_600_000

/** Each change has its time zone and its moment. */
const CHANGES = {
  'from 02:00 to 03:00': ['Europe/Berlin', '2027-03-28T01:00Z'],
  'from 03:00 to 02:00': ['Europe/Berlin', '2027-10-31T01:00Z'],
  'from 02:00 to 02:30': ['Australia/Lord_Howe', '2023-09-30T15:30Z'],
  'from 02:00 to 01:30': ['Australia/Lord_Howe', '2023-04-01T15:00Z'],
  'from 00:00 to 01:00': ['America/Havana', '2023-03-12T05:00Z'],
  'from 01:00 to 00:00': ['America/Havana', '2023-11-05T05:00Z'],
  'from 23:00 to 00:00': ['America/Nuuk', '2024-03-31T01:00Z'],
  'from 00:00 to 23:00': ['America/Santiago', '2023-04-02T03:00Z'],
} as const

/** Each row has the local times from two hours before the change until two hours after it. */
const TIMES: readonly (readonly [keyof typeof CHANGES, string, string])[] = [
  ['from 02:00 to 03:00', '30 2 * * *', '03:00'],
  ['from 02:00 to 03:00', '45 2,16 * * *', '03:00'],
  ['from 02:00 to 03:00', '30 1-3 * * *', '01:30 03:00 03:30'],
  ['from 02:00 to 03:00', '0 2,3 * * *', '03:00'],
  ['from 02:00 to 03:00', '10 */2 * * *', '00:10 03:00 04:10'],
  ['from 02:00 to 03:00', '*/20 2 * * *', '03:00'],
  ['from 02:00 to 03:00', '*/30 30 2 * * *', '03:00'],
  ['from 02:00 to 03:00', '30 * * * *', '00:30 01:30 03:30 04:30'],
  ['from 03:00 to 02:00', '45 2,16 * * *', '02:45'],
  ['from 03:00 to 02:00', '0,30 1-3 * * *', '01:00 01:30 02:00 02:30 03:00 03:30'],
  ['from 03:00 to 02:00', '10 */2 * * *', '02:10'],
  ['from 03:00 to 02:00', '*/30 30 2 * * *', '02:30 02:30:30'],
  ['from 03:00 to 02:00', '*/30 2 * * *', '02:00 02:30 02:00 02:30'],
  ['from 03:00 to 02:00', '30 0-23 * * *', '01:30 02:30 02:30 03:30'],
  ['from 03:00 to 02:00', '@hourly', '01:00 02:00 02:00 03:00'],
  ['from 02:00 to 02:30', '15,45 2 * * *', '02:30 02:45'],
  ['from 02:00 to 01:30', '15,45 1 * * *', '01:15 01:45'],
  ['from 00:00 to 01:00', '0 */12 * * *', '01:00'],
  ['from 00:00 to 01:00', '@daily', '01:00'],
  ['from 01:00 to 00:00', '0 */12 * * *', '00:00'],
  ['from 23:00 to 00:00', '30 23 * * SAT', '00:00'],
  ['from 00:00 to 23:00', '30 11,23 * * *', '23:30'],
]

for (const [change, expression, expected] of TIMES) {
  test(`when the clocks go ${change}, ${expression} comes at ${expected}`, (t) => {
    const [timeZone, moment] = CHANGES[change]
    const at = Date.parse(moment)
    const cron = new Cron(expression, timeZone)
    const format = new Intl.DateTimeFormat('en-GB', { timeZone, timeStyle: 'medium' })
    const times: string[] = []
    let before = cron.until(at - 2 * HOUR - 1)
    for (let time; (time = cron.after(before)) < at + 2 * HOUR; before = time) {
      times.push(format.format(time).replace(/:00$/, ''))
      t.deepEqual([cron.until(time - 1), cron.until(time)], [before, time])
    }
    t.is(times.join(' '), expected)
  })
}

test('a time that is months away has the offset of its own day', (t) => {
  const cron = new Cron('30 2 28 3 *', 'Europe/Berlin')
  const time = Date.parse('2027-03-28T01:00Z')
  t.is(cron.after(Date.parse('2026-07-01T00:00Z')), time)
  t.is(cron.until(Date.parse('2027-12-01T00:00Z')), time)
})

test('an expression with a year has no time before or after that year', (t) => {
  const cron = new Cron('0 0 0 1 1 * 2040', 'UTC')
  t.is(cron.until(Date.parse('2039-01-01T00:00Z')), -Infinity)
  t.is(cron.after(Date.parse('2041-01-01T00:00Z')), Infinity)
})
