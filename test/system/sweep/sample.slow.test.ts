/**
 * A fixed sample of the sweep: each phase, and the trials that have found a bug. trial.ts has the
 * rules. `npm run long -- sweep NAME` repeats one trial with more output.
 */
import { fileURLToPath } from 'node:url'
import test from 'ava'
import { CAN_COMPILE_SHIM } from '../faults/shim.js'
import { Sweep } from './sweep.js'

const TRIALS = [
  'shared,quick,first-start,create,N.db-wal.N,1,ENOSPC,lasting',
  'shared,quick,first-start,create,N.db.new.N,1,EMFILE,lasting',
  'shared,quick,first-start,link,N.db.witness,1,EPERM,once',
  'shared,quick,first-start,unlink,N.db-wal.N,1,EIO,lasting',
  'shared,quick,first-start,write,ensemble.json.N,1,EDQUOT,once',
  'shared,quick,restart,epoll_create,-,1,EMFILE,once',
  'shared,quick,restart,thread,-,1,EAGAIN,once',
  'shared,quick,restart,read,N.db-wal,2,EIO,once',
  'shared,quick,restart,write,N.db.witness,1,EDQUOT,lasting',
  'shared,quick,writes,sync,N.db-wal,1,EIO,lasting',
  'shared,quick,writes,write,N.db-wal,2,ENOSPC,lasting',
  'shared,quick,writes,write,N.zxid,1,ENOSPC,outage',
  'shared,slow,writes,sync,N.db-wal,1,EIO,once',
  'shared,slow,writes,sync,N.db-wal,2,EIO-cached,once',
  'shared,quick,checkpoint,sync,N.db,1,EIO,once',
  'shared,quick,snapshot,sync,N.db-wal,2,EIO,once',
  'shared,quick,backup,sync,state.backup.N.part,1,EIO,once',
  'shared,quick,takeover,open,N.db,1,EMFILE,lasting',
  'shared,quick,accept,accept,-,1,EMFILE,lasting',
  'shared,quick,close,stat,N.lock,1,ENOMEM,lasting',
  'shared,quick,close,readlink,proc/pid,1,EACCES,lasting',
  'shared,quick,restore,read,state.backup,1,EIO,once',
  'shared,quick,restore,write,ensemble.json.N,1,EDQUOT,once',
  'shared,quick,archive-restore,read,archiving-restore,1,EIO,once',
  'shared,quick,archive-save,lock,N.lock,4,ENOLCK,once',
  'shared,quick,archive-save,sync,N.db-wal,5,EIO,outage',
  'listed,quick,dial,socket,tcp,1,EMFILE,lasting',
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
        lanes: 3,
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
