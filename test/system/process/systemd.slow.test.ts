/** Replicas work in the manual's hardened unit: no netlink, and only processes in /proc. */
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import ava from 'ava'
import { rootPath, temporaryDirectory } from '../../support.js'

const MOUNT_PROC = 'mount -t proc -o hidepid=invisible,subset=pid proc /proc'
const HARDENED = ['-Urmnpf', '--kill-child', 'sh', '-c', `${MOUNT_PROC} && exec "$0" "$@"`]
const canHarden =
  spawnSync('unshare', [...HARDENED, 'true']).status === 0 &&
  spawnSync('cc', ['--version']).status === 0
const test = canHarden ? ava : ava.skip

const PROGRAM = `import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { join } from '${pathToFileURL(rootPath('dist/module/index.js')).href}'
const [, program, role] = process.argv
if (role === 'voter') {
  await join({ dir: 'shared' })
  console.log('votes')
} else {
  const voter = spawn(process.execPath, [program, 'voter'], { stdio: ['ignore', 'pipe', 'inherit'] })
  await once(voter.stdout, 'data')
  const zk = await join({ dir: 'shared' })
  voter.kill('SIGSTOP')
  while (!zk.replica.status().stalled?.length) await delay(50)
  console.log(zk.replica.status().stalled[0].reason.replace(voter.pid, 'PID'))
  voter.kill('SIGKILL')
  console.log(await zk.create('/adopted'))
  await zk.close()

  const instance = { dir: 'instance', listen: '0.0.0.0:2888', founders: 1, secret: 'a secret of this test' }
  await join({ ...instance, discover: () => [] }).catch(({ code, message }) => console.log(code, message))
  const found = await join({ ...instance, discover: () => ['127.0.0.1:2888'] })
  console.log(await found.create('/discovered'))
  await found.close()
}`

test('a hardened service names a stopped voter, adopts its slot, and finds its own address', (t) => {
  const cwd = temporaryDirectory(t)
  const source = rootPath('test/system/process/without-netlink.c')
  t.is(spawnSync('cc', ['-o', 'without-netlink', source], { cwd }).status, 0)
  writeFileSync(join(cwd, 'program.mjs'), PROGRAM)
  const command = ['./without-netlink', process.execPath, 'program.mjs']
  const options = { cwd, encoding: 'utf8', timeout: 120_000, killSignal: 'SIGKILL' } as const
  const { stdout, stderr } = spawnSync('unshare', [...HARDENED, ...command], options)
  const [stalled, adopted, refusal = '', discovered] = stdout.split('\n')
  t.deepEqual(
    [stalled, adopted, discovered],
    ['process PID holds the vote of replica 1 and is stopped', '/adopted', '/discovered'],
    stderr,
  )
  t.regex(refusal, /^BAD_ARGUMENTS .*`advertise`.*AF_NETLINK/)
})
