// `vivarium top` on a terminal.
import { getEventListeners } from 'node:events'
import { mock } from 'node:test'
import test from 'ava'
import { Output } from '../../../lib/cli/output.js'
import { top } from '../../../lib/cli/commands/top.js'
import { join } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'

test.serial('`top` does not leak an abort listener on each refresh', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir })
  t.teardown(() => zk.close())
  const { isTTY } = process.stdout
  process.stdout.isTTY = true
  const adding = mock.method(AbortSignal.prototype, 'addEventListener')
  t.teardown(() => {
    process.stdout.isTTY = isTTY
    adding.mock.restore()
  })
  const output = new Output(false)
  const counts: number[] = []
  output.clearScreen = () => undefined
  output.result = () => {
    const signal = adding.mock.calls.at(-1)?.this as AbortSignal
    if (counts.push(getEventListeners(signal, 'abort').length) === 3) throw new Error('enough')
  }
  await t.throwsAsync(top({ dir, interval: '1ms' }, output), { message: 'enough' })
  t.deepEqual(counts, [0, 0, 0])
})
