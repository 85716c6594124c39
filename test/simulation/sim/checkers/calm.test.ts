import test from 'ava'
import type { Calm } from '../inside.js'
import type { Observation } from '../observation.js'
import { NoMessageStorm } from './calm.js'
import { isGreen, isRed } from './verdict.js'

const make = (): NoMessageStorm => new NoMessageStorm()

function calm(change: Partial<Calm>): Observation {
  return {
    kind: 'calm',
    ticks: 10,
    links: 2,
    messages: new Map([
      ['ping', 20],
      ['pong', 20],
    ]),
    writes: 0,
    elections: 0,
    rollovers: 0,
    lostSessions: 0,
    sizes: [],
    ...change,
  }
}

test('the checker rejects an election, a lost session or a zxid rollover in an idle ensemble', (t) => {
  isGreen(t, make, calm({}))
  isRed(t, make, calm({ elections: 1 }))
  isRed(t, make, calm({ lostSessions: 1 }))
  isRed(t, make, calm({ rollovers: 1 }))
  // Writes may use an epoch up.
  isGreen(t, make, calm({ rollovers: 1, elections: 3, writes: 4 }))
})

test('the checker rejects unexpected kinds of messages, and too many of an expected kind', (t) => {
  isGreen(t, make, calm({ writes: 4, messages: new Map([['proposal', 8]]) }))
  isRed(t, make, calm({ messages: new Map([['notification', 1]]) }))
  isRed(t, make, calm({ messages: new Map([['ping', 30]]) }))
  isRed(t, make, calm({ messages: new Map([['proposal', 5]]) }))
  isRed(t, make, calm({ writes: 4, messages: new Map([['commit', 30]]) }))
})

test('the checker rejects memory growth in an idle ensemble', (t) => {
  isGreen(t, make, calm({ sizes: [{ what: 'a queue', before: 3, after: 3 }] }))
  isRed(t, make, calm({ sizes: [{ what: 'a queue', before: 3, after: 4 }] }))
})
