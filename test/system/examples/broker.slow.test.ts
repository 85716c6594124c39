// The example of a message broker, with real processes. It exits with 0 only if its claims hold.
import test from 'ava'
import { join } from 'node:path'
import { Log } from '../../../examples/broker/log.js'
import { Child, rootPath, temporaryDirectory } from '../../support.js'

test.serial(
  'partitions move, a paused controller is fenced off, and no message is lost',
  async (t) => {
    t.timeout(300_000)
    const demo = Child.start(t, rootPath('dist/examples/broker/demo.js'), [])
    // SIGKILL would leave a stopped broker behind.
    t.teardown(() => demo.kill('SIGTERM'))
    const { code, stdout, stderr } = await demo.end(280_000)
    t.is(code, 0, stdout + stderr)
    t.regex(stdout, /0: a \[a b c\] +1: b \[b c a\] +2: c \[c a b\]/)
    t.regex(stdout, /fenced off: its write with epoch \d+ was refused/)
    t.regex(stdout, /0: (\w) \[\1\] +1: \1 \[\1\] +2: \1 \[\1\]\nAll \d+ acknowledged messages/)
  },
)

test("a broker's log follows the newest leader, also after a restart", (t) => {
  const file = join(temporaryDirectory(t), 'log')
  const log = new Log(file)
  log.write({ leaderEpoch: 1, from: 0, messages: ['kept', 'never acknowledged'] })
  log.write({ leaderEpoch: 2, from: 0, messages: ['kept', 'new', 'newer'] })
  log.write({ leaderEpoch: 2, from: 0, messages: ['kept'] })
  const reopened = new Log(file)
  t.deepEqual(reopened.messages, ['kept', 'new', 'newer'])
  t.throws(() => reopened.write({ leaderEpoch: 1, from: 2, messages: ['late'] }), {
    message: 'leader epoch 1 is over',
  })
})
