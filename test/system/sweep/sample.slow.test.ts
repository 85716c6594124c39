/**
 * A fixed sample of the sweep: each phase and each kind of call, and the trials that have found a
 * fault. trial.ts has the rules. `npm run long -- sweep NAME` repeats one trial with more output.
 */
import { fileURLToPath } from 'node:url'
import test from 'ava'
import { CAN_COMPILE_SHIM } from '../faults/shim.js'
import { Sweep } from './sweep.js'

const TRIALS = [
  'shared,quick,writes,sync,N.db-wal,1,EIO,lasting',
  'shared,quick,writes,write,N.db-wal,2,ENOSPC,lasting',
  'shared,slow,writes,sync,N.db-wal,1,EIO,once',
  'shared,slow,writes,sync,N.db-wal,2,EIO-cached,once',
  'shared,quick,checkpoint,sync,N.db,1,EIO,once',
  'shared,quick,restart,read,N.db-wal,2,EIO,once',
  'shared,quick,backup,sync,state.backup.N.part,1,EIO,once',
]

const teardowns: (() => unknown)[] = []
let sweep: Promise<Sweep> | undefined

test.after.always(async () => {
  for (const teardown of teardowns.toReversed()) await teardown()
})

for (const name of TRIALS)
  (CAN_COMPILE_SHIM ? test : test.skip)(`a failed call breaks no rule: ${name}`, async (t) => {
    sweep ??= Sweep.start(
      { teardown: (teardown) => void teardowns.push(teardown) },
      {
        checkout: fileURLToPath(new URL('../../../..', import.meta.url)),
        lanes: 4,
        hangMs: 90_000,
      },
    )
    const { calls, violation, output } = await (await sweep).run(name)
    t.is(violation, undefined, output)
    t.true(
      calls.some((call) => call.startsWith('!')),
      'the phase no longer makes this call',
    )
  })
