// How the options and the variables of `open` choose a deployment.
import test from 'ava'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { OpenOptions } from '../../../lib/index.js'
import { deploymentOf } from '../../../lib/open/open-options.js'
import { start } from '../../../lib/open/start.js'
import { Variables } from '../../../lib/open/variables.js'
import { temporaryDirectory } from '../../support.js'

const peers = { 1: 'tcp://10.0.0.1:2888', 2: 'tcp://10.0.0.2:2888' }
const PEERS = JSON.stringify(peers)

function prefixed(values: Record<string, string>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(values).map(([name, text]) => [`VIVARIUM_${name}`, text]),
  )
}

function deployment(values: Record<string, string>, options: OpenOptions = {}): object {
  return deploymentOf(options, new Variables(prefixed(values)))
}

test('the variables give what the options leave out', (t) => {
  t.like(deployment({}), {
    kind: 'replica',
    options: { dir: './data', resume: true, sessionTimeout: 30_000 },
  })
  t.like(deployment({ DIR: '/a', SIZE: '3' }), { options: { dir: '/a', size: 3 } })
  t.like(deployment({ DIR: '/a', SIZE: 'x' }, { dir: '/b', size: 1 }), { options: { dir: '/b' } })
  const member = { id: 2, peers, listen: peers[2], secret: 's' }
  t.like(deployment({ ID: '2', PEERS, SECRET: 's', SIZE: '1' }), {
    options: { ...member, size: undefined, sessionTimeout: undefined },
  })
  t.like(deployment({ CONNECT: 'a,b/app', AUTH: 'u:p', SECRET: 's' }, { maxStateBytes: 1e9 }), {
    kind: 'client',
    servers: 'a,b/app',
    options: { auth: 'u:p', resume: true, maxStateBytes: undefined },
  })
  t.like(deployment({ DIR: '/a' }, { connect: 'a' }), { kind: 'client' })
})

test('spaces, line ends, quotes and empty variables change nothing', (t) => {
  const typed = { DIR: '\ufeff"/a"\r', ID: ' 2\r', PEERS: `'${PEERS}'\n`, CONNECT: '', TLS: '""' }
  t.deepEqual(deployment(typed), deployment({ DIR: '/a', ID: '2', PEERS }))
})

test('the error of a malformed or contradictory variable names it', async (t) => {
  const cases: [Record<string, string>, RegExp, OpenOptions?][] = [
    [{ CONNECT: 'a', DIR: '/a' }, /VIVARIUM_CONNECT .* but VIVARIUM_DIR/],
    [{ CONNECT: 'a', PEERS }, /VIVARIUM_CONNECT .* but VIVARIUM_PEERS/],
    [{ CONNECT: 'a' }, /VIVARIUM_CONNECT .* but option 'dir'/, { dir: '/a' }],
    [{ CONNECT: 'tcp://a' }, /^VIVARIUM_CONNECT is invalid: .*no scheme/],
    [{ CONNECT: 'a', AUTH: 'hunter2' }, /^VIVARIUM_AUTH is invalid: (?!.*hunter2)/],
    [{ PEERS }, /^VIVARIUM_PEERS needs .* VIVARIUM_ID/],
    [{ ID: '1' }, /^VIVARIUM_ID .* needs VIVARIUM_PEERS/],
    [{ LISTEN: peers[1] }, /^VIVARIUM_LISTEN .* needs VIVARIUM_PEERS/],
    [{ ID: '3', PEERS }, /^VIVARIUM_ID is 3, but VIVARIUM_PEERS has no such member/],
    [{ ID: 'web-1', PEERS }, /^VIVARIUM_ID is invalid: .*"web-1"/],
    [{ ID: '1', PEERS, SIZE: '3' }, /^VIVARIUM_SIZE .* but VIVARIUM_PEERS/],
    [{ ID: '1', PEERS: '{1:tcp://a:1}' }, /^VIVARIUM_PEERS is invalid: expected JSON/],
    [{ ID: '1', PEERS: '{"1":"a:1"}' }, /^VIVARIUM_PEERS is invalid: "a:1" is not an address/],
    [{ ID: '1', PEERS, LISTEN: ':2888' }, /^VIVARIUM_LISTEN is invalid/],
    [{ SIZE: '100' }, /from 1 to 99.*VIVARIUM_SIZE/],
    [{ SECRET: ' ' }, /^VIVARIUM_SECRET is empty/],
    [{ TLS: join(tmpdir(), 'vivarium-absent') }, /^VIVARIUM_TLS is invalid: .*ca\.crt/],
    [{}, /^unknown option 'resume'/, { resume: true } as object],
    [{}, /^unknown option 'timeOut'/, { timeOut: 1 } as object],
  ]
  for (const [values, message, options] of cases)
    await t.throwsAsync(start(options, prefixed(values)), { code: 'BAD_ARGUMENTS', message })
})

test('instances without a secret are refused, and the error begins with the variable', async (t) => {
  const values = prefixed({ DISCOVER: '127.0.0.1:2888', DIR: temporaryDirectory(t) })
  const message = /^VIVARIUM_SECRET is not set, but instances accept/
  await t.throwsAsync(start({}, values), { code: 'INSECURE', message })
})

test('a client needs only the authority in VIVARIUM_TLS, and a member all three files', (t) => {
  const TLS = mkdtempSync(join(tmpdir(), 'vivarium-tls-'))
  t.teardown(() => rmSync(TLS, { recursive: true }))
  writeFileSync(join(TLS, 'ca.crt'), '')
  t.like(deployment({ CONNECT: 'a', TLS }), { options: { tls: { ca: join(TLS, 'ca.crt') } } })
  t.throws(() => deployment({ ID: '1', PEERS, TLS }), { message: /VIVARIUM_TLS .*tls\.crt/ })
})
