// The short form of `npm run long -- million`.
import test from 'ava'
import { Child, programPath, temporaryDirectory } from '../../support.js'

for (const kind of ['jobs', 'keys'])
  test.serial(`no ${kind} are lost in a reload, a kill of the leader and a restore`, async (t) => {
    // This only guards against a hang.
    t.timeout(300_000)
    const [args, env] = [['--kind', kind, '--count', '2000'], { TMPDIR: temporaryDirectory(t) }]
    const run = Child.start(t, programPath('system/million/run.js'), args, { env })
    const { code, stdout, stderr } = await run.ended
    t.is(code, 0, stdout + stderr)
  })
