/** Which runs of the benchmarks may reach the manual. */
import test from 'ava'
import type { Rates } from '../../benchmarks/harness/report.js'
import { expectedDocs } from '../../benchmarks/headline/docs.js'
import { PARTS } from '../../benchmarks/headline/parts.js'
import type { PartResult, Results } from '../../benchmarks/headline/results.js'

const rounds = (rate: number): number[] => Array.from({ length: 5 }, () => rate)
const PAIR = { ours: 1, rival: 2 }
const RATES = {
  ours: rounds(600),
  rival: rounds(200),
  cached: rounds(1200),
  warmUpMs: 20_000,
  cold: PAIR,
  longestWaitMs: PAIR,
}
const PART = {
  machine: 'a machine\nits software',
  otherCores: 0.01,
  reads: [{ call: 'existsSync', znodes: 1000, ns: 70, ratio: 0.5 }],
}

/** A good run, with these changes to the part `znodes` and to its rows. */
function runWith(part: Partial<PartResult>, row: Partial<Rates> = {}): Results {
  return Object.fromEntries(
    PARTS.map(({ name, rows: titles }) => {
      const isChanged = name === 'znodes'
      const rows = titles.map((title) => ({ title, ...RATES, ...(isChanged && row) }))
      return [name, { ...PART, rows, ...(isChanged && part) }]
    }),
  )
}

test('a good run fills the tables, each ratio with its own rival', (t) => {
  const page = expectedDocs(runWith({}))['docs/performance.md']!
  t.true(page.includes('| three listed members | `await getData` | ZooKeeper | 600 (3 ×) |'))
  t.true(page.includes('| three listed members | `cache.get` | CuratorCache | 600 (0.5 ×) |'))
})

const REFUSED: Record<string, [Results, RegExp]> = {
  'on a busy machine': [runWith({ otherCores: 0.5 }), /is busy.*\n.*publish znodes$/],
  'that did not watch other programs': [runWith({ otherCores: undefined }), /no measurement/],
  'with a short warm-up': [runWith({}, { warmUpMs: 1500 }), /is cold/],
  'without its parts': [{}, /is incomplete/],
  'without a row': [runWith({ rows: [] }), /is incomplete/],
  'without a rival': [runWith({}, { rival: [] }), /is incomplete/],
  'without a cache': [runWith({}, { cached: [] }), /CuratorCache/],
  'on two machines': [runWith({ machine: 'another' }), /another setup/],
}

for (const [name, [results, message]] of Object.entries(REFUSED)) {
  test(`a run ${name} is not published`, (t) => {
    t.throws(() => expectedDocs(results), { message })
  })
}
