// Machines whose own name resolves to 127.0.1.1, as on Debian. They share a private network.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { IS_LINUX, where } from '../../systems.js'
import { Remote } from '../remote.js'

const test = where(IS_LINUX && spawnSync('unshare', ['-rnm', 'ip', 'link']).status === 0).serial

const IDS = [1, 2, 3]
const SETUP = ['link set lo up', ...IDS.map((id) => `address add 10.77.0.${id}/32 dev lo`)]
const PEERS = { 1: 'tcp://node1:2881', 2: 'tcp://node2:2882' }

interface Started {
  readonly remote: Remote
  readonly joined: Promise<void>
}

type Start = (machine: number, options: Partial<JoinOptions>) => Started

async function machines(t: ExecutionContext): Promise<Start> {
  const root = temporaryDirectory(t)
  const commands = SETUP.map((line) => `ip ${line} && `).join('')
  // `cat` keeps the network until the test ends.
  const holder = spawn('unshare', ['-rn', 'sh', '-c', `${commands}echo && exec cat`])
  t.teardown(() => void holder.kill())
  await once(holder.stdout, 'data')
  for (const own of IDS) {
    const lines = IDS.map((id) => `${id === own ? '127.0.1.1' : `10.77.0.${id}`} node${id}\n`)
    writeFileSync(join(root, `hosts${own}`), lines.join(''))
  }
  return (machine, options) => {
    const enter = ['nsenter', '-U', '-n', '--preserve-credentials', '-t', String(holder.pid)]
    const mount = `mount --bind '${root}/hosts${machine}' /etc/hosts && exec "$0" "$@"`
    const remote = Remote.start(t, { wrapper: [...enter, 'unshare', '-m', 'sh', '-c', mount] })
    const joined = remote.join({
      dir: join(root, String(machine)),
      secret: 'the secret of the test',
      ...options,
    })
    // A process that waits is killed before it has joined.
    joined.catch(() => undefined)
    return { remote, joined }
  }
}

function says({ remote }: Started, text: string): Promise<void> {
  return eventually(text, () => remote.output.includes(text))
}

test('members that listen on loopback by their own name say so, and the advice starts them', async (t) => {
  const start = await machines(t)
  const member = (id: number, listen: string): Started => start(id, { id, listen, peers: PEERS })
  for (const id of [1, 2] as const) {
    const waiting = member(id, PEERS[id])
    await says(waiting, `only on the loopback address 127.0.1.1, to which node${id} resolves`)
    await says(waiting, `set \`listen\` to tcp://0.0.0.0:288${id}`)
    await waiting.remote.kill()
  }
  const voters = [1, 2].map((id) => member(id, `tcp://0.0.0.0:288${id}`))
  await Promise.all(voters.map(({ joined }) => joined))
  // A further process of a machine listens on a second port.
  const beside = member(1, 'tcp://0.0.0.0:2881')
  await beside.joined
  const observer = (listen: string): Started =>
    start(3, { id: 3, listen, peers: PEERS, observer: true })
  const waiting = observer('tcp://node3:2883')
  await says(waiting, "Put this machine's IP address into `listen`")
  await waiting.remote.kill()
  const reachable = observer('tcp://10.77.0.3:2883')
  await reachable.joined
  for (const { remote } of [...voters, beside, reachable]) t.notRegex(remote.output, /loopback/)
})

test('an instance that listens on loopback by its own name says so, and the advice starts it', async (t) => {
  const start = await machines(t)
  const common = { discover: 'node1:2881,node2:2882', founders: 2 }
  const waiting = start(1, { ...common, listen: 'node1:2881' })
  await says(waiting, 'set `listen` to tcp://0.0.0.0:2881')
  await waiting.remote.kill()
  const both = [1, 2].map((id) => start(id, { ...common, listen: `tcp://0.0.0.0:288${id}` }))
  await Promise.all(both.map(({ joined }) => joined))
  for (const { remote } of both) t.notRegex(remote.output, /loopback/)
})

test('an instance that discovers only its own name warns of its address, and the advice starts it', async (t) => {
  const start = await machines(t)
  const common = { discover: 'node1:2881', founders: 2 }
  const waiting = start(1, common)
  const second = start(2, { ...common, listen: '10.77.0.2:2882', founders: 0 })
  await says(waiting, 'advertises the loopback address tcp://127.')
  await waiting.remote.kill()
  const seed = start(1, { ...common, founders: 1, advertise: '10.77.0.1' })
  await Promise.all([seed.joined, second.joined])
  t.notRegex(seed.remote.output, /loopback/)
})
