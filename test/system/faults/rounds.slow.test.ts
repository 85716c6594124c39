import { fileURLToPath } from 'node:url'
import test from 'ava'
import { Child } from '../../support.js'

test('when processes end, disks fill up, directories move or bits flip, every resolved write is there, once', async (t) => {
  t.timeout(300_000)
  const program = fileURLToPath(new URL('./run.js', import.meta.url))
  const child = Child.start(t, program, ['--rounds', '4', '--seed', '4'])
  const { code, stdout, stderr } = await child.end(290_000)
  t.is(code, 0, stdout + stderr)
})
