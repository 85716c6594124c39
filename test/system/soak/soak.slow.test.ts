import test from 'ava'
import { fileURLToPath } from 'node:url'
import { Child, temporaryDirectory } from '../../support.js'
import { idleJobs, leftovers, miscounts, overlaps, repetitions, undoneItems } from './checks.js'
import { excuseOf } from './faults.js'
import type { Fact, Hold } from './journal.js'

const RUN = fileURLToPath(new URL('run.js', import.meta.url))

test('a service that uses every recipe fails no request outside its faults, and leaves no key behind', async (t) => {
  // This only guards against a hang. Beside many busy programs each of the nine processes takes
  // long to start.
  t.timeout(400_000)
  const faults = 'pause of an observer,kill of the voter,deployment'
  const env = { TMPDIR: temporaryDirectory(t) }
  const { code, stdout, stderr } = await Child.start(t, RUN, ['--faults', faults], { env }).ended
  t.is(code, 0, stdout + stderr)
  t.regex(stdout, /^failed requests outside the faults: 0$/m)
  t.regex(stdout, /^ +\d+ {2}resume$/m)
})

test('the checks of the soak notice each broken guarantee', (t) => {
  const hold = (fromMs: number): Hold => ({ kind: 'hold', path: '/a', share: 1, fromMs, toMs: 9 })
  const fact = (kind: Fact['kind']): Fact => ({ kind, value: '1', atMs: 1 })
  t.deepEqual(overlaps([hold(1), hold(8)]), ['/a had too many holders'])
  t.deepEqual(repetitions([fact('time'), fact('time')]), ['the time 1 came twice'])
  t.deepEqual(miscounts([fact('sum')], [], 2), ['the counter is 2, not 1 to 1'])
  t.deepEqual(undoneItems([fact('put')]), ['item 1 is not done'])
  t.true(idleJobs([fact('time')], 2).includes('schedule does not run any more'))
  t.deepEqual(leftovers(['/keys', '/keys/7'], []), ['/keys/7 is left'])
})

test('a fault excuses only a request that was under way during it, and only for its own causes', (t) => {
  const kill = { name: 'kill', fromMs: 5, toMs: 6, causes: ['ECONNRESET'] }
  const failure = { route: 'lock', key: '1', cause: 'ECONNRESET', text: '', fromMs: 4, toMs: 8 }
  t.is(excuseOf(failure, [kill]), kill)
  t.is(excuseOf({ ...failure, fromMs: 7 }, [kill]), undefined)
  t.is(excuseOf({ ...failure, cause: 'SESSION_EXPIRED' }, [kill]), undefined)
})
