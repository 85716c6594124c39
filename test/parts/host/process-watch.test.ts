// `ProcessWatch`: the death of a process is reported once, and only when it is certain.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import test from 'ava'
import { VirtualTime, noting } from '../thread/virtual-time.js'
import { ownProcess } from '../../../lib/shell/directory/process-identity.js'
import { ProcessWatch } from '../../../lib/shell/host/process-watch.js'
import type { ProcessIdentity } from '../../../lib/core/protocol/member.js'
import { onLinux } from '../../systems.js'

onLinux('the death of a process is reported, and a living process is not', async (t) => {
  // A program that prints its identity and waits until it is killed.
  const program = `
    import { ownProcess } from ${JSON.stringify(new URL('../../../lib/shell/directory/process-identity.js', import.meta.url).href)}
    process.send(ownProcess())
    process.on('message', () => undefined)`
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  t.teardown(() => child.kill('SIGKILL'))
  const [identity] = (await once(child, 'message')) as [ProcessIdentity]
  const told: number[] = []
  let tell: () => void = () => undefined
  const isTold = new Promise<void>((resolve) => (tell = resolve))
  const watch = new ProcessWatch(
    (replica) => {
      told.push(replica)
      tell()
    },
    () => Promise.resolve(false),
  )
  t.teardown(() => watch.close())
  watch.watch(1, 10, ownProcess()!)
  watch.watch(2, 20, identity)
  child.kill('SIGKILL')
  await isTold
  t.deepEqual(told, [2])
})

test.serial('a process is checked at once, then every 20 ms, and after 1 s seldom', async (t) => {
  const time = new VirtualTime(t)
  const start = time.now
  const [checks, told]: [number[], string[]] = [[], []]
  const watch = new ProcessWatch(noting(told, 'gone'), async () => {
    checks.push(time.now - start)
    return time.now - start > 1300
  })
  watch.watch(2, 20, undefined)
  await time.advance(5000)
  const often = Array.from({ length: 50 }, (_, index) => 32 + 20 * index)
  t.deepEqual([checks, told], [[1, 2, 4, 8, 16, ...often, 1212, 1412], ['gone 2 20']])
})

test.serial('a death is not reported if its watch was replaced or has ended', async (t) => {
  const time = new VirtualTime(t)
  const told: string[] = []
  const answers: ((isDead: boolean) => void)[] = []
  const watch = new ProcessWatch(noting(told, 'gone'), () => new Promise((r) => answers.push(r)))
  for (const replica of [1, 2, 3]) watch.watch(replica, 10, undefined)
  await time.advance(1)
  watch.unwatch(1)
  for (const key of [20, 30]) watch.watch(2, key, undefined)
  await time.advance(1)
  for (const answer of answers) answer(true)
  await time.advance()
  watch.watch(4, 10, undefined)
  watch.close()
  await time.advance(1000)
  t.deepEqual([told, answers.length], [['gone 3 10', 'gone 2 30'], 4])
})
