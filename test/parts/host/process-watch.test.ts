// `ProcessWatch`: the death of a process is reported once, and only when it is certain.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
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
