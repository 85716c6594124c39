/** The library keeps real time in a process whose tests have replaced the timers and the clock. */
import test from 'ava'
import { Child, programPath, temporaryDirectory } from '../../support.js'

for (const when of ['before', 'after']) {
  test(`timers that are replaced ${when} the import affect no session, and the process ends`, async (t) => {
    const child = Child.start(t, programPath('system/process/fake-timers-program.js'), [
      temporaryDirectory(t),
      when,
    ])
    const { code, stderr } = await child.end()
    t.deepEqual(child.lines, ['alive', 'connected', 'real time', 'simulated'], stderr)
    t.is(code, 0)
  })
}
