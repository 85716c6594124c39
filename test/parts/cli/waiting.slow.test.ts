/**
 * A command that waits says for what, and gives up after `--timeout`. These tests mostly wait, so
 * they run together.
 */
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { join as joinPath } from 'node:path'
import test from 'ava'
import { closeWithoutLeader } from '../../../lib/cli/connection/directory-session.js'
import { join } from '../../../lib/index.js'
import { Remote } from '../../system/remote.js'
import { codeOf, eventually, temporaryDirectory } from '../../support.js'
import { serve, startServer, vivarium } from './support.js'

const SHORT = ['--timeout', '300ms']
/** Long enough for the note. */
const NOTED = ['--timeout', '3000ms']

test('commands name the process of a replica that stands still, and end', async (t) => {
  const dir = temporaryDirectory(t)
  const voter = await Remote.join(t, { dir })
  voter.stop()
  const named = new RegExp(`replica 1 .*process ${voter.pid}`)
  const status = await vivarium(['status', '--dir', dir, ...NOTED])
  t.is(status.code, 3)
  t.regex(status.stderr, /waits at most 3000 ms .* for an answer of replica 1/)
  const file = joinPath(dir, 'backup')
  const commands = [['top'], ['ls'], ['export', '/'], ['member', 'size', '3'], ['backup', file]]
  for (const command of commands) {
    const { code, stderr } = await vivarium([...command, '--dir', dir, ...SHORT])
    t.not(code, 0, command[0])
    t.regex(stderr, named, command[0])
  }
  t.false(existsSync(file))
})

test('the status shows a silent replica beside those that answer', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir })
  t.teardown(() => zk.close())
  const observer = await Remote.join(t, { dir })
  observer.stop()
  const { code, stdout } = await vivarium(['status', '--dir', dir, ...NOTED])
  t.is(code, 1)
  t.regex(stdout, /^1 +leader/m)
  t.regex(stdout, new RegExp(`^2 +no answer .* ${observer.pid}$`, 'm'))
})

test('a command that must write gives up if the directory has no leader', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir, size: 3, readWithoutLeader: true })
  t.teardown(() => zk.close({ timeout: 0 }))
  const { code, stderr } = await vivarium(['member', 'size', '1', '--dir', dir, ...NOTED])
  t.is(code, 3)
  t.regex(stderr, /no leader .* within 3000 ms, so nothing was changed/)
  t.regex(stderr, /if they have a leader, .* a large state.* longer --timeout/)
})

test('a server gives up at its timeout, and names the members that it lacks', async (t) => {
  const flags = ['--dir', temporaryDirectory(t), '--size', '3', '--client-port', '0']
  const { code, stderr } = await startServer(t, [...flags, ...SHORT]).end()
  t.is(code, 3)
  t.regex(stderr, /has waited 300 ms for replica 2/)
})

test('the write of a command ends if the leader is lost for the whole timeout', async (t) => {
  t.timeout(120_000)
  const dir = temporaryDirectory(t)
  const voter = await Remote.join(t, { dir })
  const session = await join({ dir, sessionTimeout: 60_000 })
  t.teardown(() => session.close({ timeout: 0 }))
  const awaited: string[] = []
  closeWithoutLeader(session, { timeout: 2500, onWait: (what) => awaited.push(what) })
  voter.stop()
  t.is(await codeOf(session.create('/late')), 'OUTCOME_UNKNOWN')
  t.regex(awaited.join(), /replica 1/)
})

test('a command names the server that it waits for', async (t) => {
  const mute = createServer((socket) => socket.on('error', () => undefined).resume())
  t.teardown(() => void mute.close())
  await once(mute.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(mute.address() as AddressInfo).port}`
  for (const command of ['status', 'ls']) {
    const { code, stderr } = await vivarium([command, '--connect', address, ...NOTED])
    t.is(code, 3)
    t.regex(stderr, new RegExp(`waits at most 3000 ms .* ${address}`))
  }
})

test('a server logs what it waits for in a later outage, and `status` says where to look', async (t) => {
  const dir = temporaryDirectory(t)
  const addressOf = (id: number): string => `unix:${dir}/${id}.sock`
  const peers = [1, 2].map((id) => `${id}=${addressOf(id)}`).join()
  const [kept, lost] = await Promise.all(
    [1, 2].map((id) =>
      serve(t, [
        '--dir',
        `${dir}/${id}`,
        '--id',
        `${id}`,
        '--listen',
        addressOf(id),
        '--peers',
        peers,
      ]),
    ),
  )
  const before = kept!.child.stderr.length
  await lost!.child.kill()
  await eventually('it logs the cause', () =>
    kept!.child.stderr.slice(before).includes('waits for replica 2 (no link)'),
  )
  const { stderr } = await vivarium(['status', '--connect', `${kept!.address},${lost!.address}`])
  t.true(stderr.includes(`${kept!.address} has no leader: \`vivarium status --dir\``), stderr)
  t.true(stderr.includes(`${lost!.address}: connect ECONNREFUSED`), stderr)
})
