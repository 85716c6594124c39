// `vivarium serve` and the client's commands with TLS.
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import anyTest, { type TestFn } from 'ava'
import { freePorts, temporaryDirectory } from '../../support.js'
import { Authority, HAS_OPENSSL } from '../tls/authority.js'
import { serve, serving, startServer, vivarium } from './support.js'

const test = (HAS_OPENSSL ? anyTest : anyTest.skip) as TestFn

const authority = HAS_OPENSSL ? new Authority() : (undefined as unknown as Authority)
anyTest.after.always(() => authority?.remove())

/**
 * The certificates are issued once, because the tests run at the same time and read the same files.
 */
const server = HAS_OPENSSL ? authority.issue('server', 'IP:127.0.0.1') : { cert: '', key: '' }

const flags = (of: { cert: string; key: string }): string[] => {
  return ['--tls-ca', authority.ca, '--tls-cert', of.cert, '--tls-key', of.key]
}

test('commands reach a server with TLS, and without a certificate they are refused', async (t) => {
  const own = flags(server)
  const { address } = await serve(t, ['--dir', temporaryDirectory(t), ...own])
  const client = ['--connect', address, ...flags(authority.issue('client', 'DNS:client'))]
  t.is((await vivarium(['create', '/a', 'secure', ...client])).code, 0)
  t.is((await vivarium(['get', '/a', ...client])).stdout, 'secure\n')
  t.regex((await vivarium(['status', ...client])).stdout, /standalone/)
  const nobody = ['--connect', address, '--tls-ca', authority.ca]
  t.is((await vivarium(['get', '/a', ...nobody])).code, 3)
})

test('with --tls-client-auth none clients need no certificate', async (t) => {
  const own = flags(server)
  const args = ['--dir', temporaryDirectory(t), ...own, '--tls-client-auth', 'none']
  const { address } = await serve(t, args)
  const { code } = await vivarium([
    'ls',
    '/',
    '--connect',
    'a.invalid',
    '--connect',
    address,
    '--tls-ca',
    authority.ca,
  ])
  t.is(code, 0)
})

test('members with certificates need no secret on an address that other machines can reach', async (t) => {
  const own = flags(authority.issue('member', 'IP:127.0.0.1'))
  const argsOf = (port: number): string[] => {
    const place = ['--listen', `tcp://0.0.0.0:${port}`, '--peers', `1=tcp://127.0.0.1:${port}`]
    return ['--dir', temporaryDirectory(t), '--id', '1', ...place, ...own]
  }
  const running = await serve(t, argsOf(await freePorts(1)))
  t.is(running.size, 1)
  const open = ['--tls-allow-plain', '--client-port', '0']
  const refused = await vivarium(['serve', ...argsOf(await freePorts(1)), ...open])
  t.regex(refused.stderr, /INSECURE.*--tls-cert/)
})

test('incomplete options for TLS are wrong usage', async (t) => {
  const { cert } = authority.issue('half', 'IP:127.0.0.1')
  const dir = temporaryDirectory(t)
  const half = await vivarium(['serve', '--dir', dir, '--tls-cert', cert])
  t.is(half.code, 2)
  t.regex(half.stderr, /--tls-cert needs --tls-key/)
  const missing = await vivarium(['ls', '/', '--connect', 'a.invalid', '--tls-ca', '/nowhere.pem'])
  t.is(missing.code, 2)
  t.regex(missing.stderr, /--tls-ca cannot be read: ENOENT/)
})

test('one file may hold the key and all certificates, each with a byte order mark', async (t) => {
  const dir = temporaryDirectory(t)
  const { address } = await serve(t, ['--dir', dir, ...flags(server)])
  const { cert, key } = authority.issue('bundled', 'DNS:client')
  const all = join(dir, 'all.pem')
  const texts = [cert, key, authority.ca].map((path) => `\ufeff${authority.text(path)}`)
  writeFileSync(all, texts.join(''))
  const files = ['--tls-ca', all, '--tls-cert', all, '--tls-key', all]
  t.like(await vivarium(['ls', '--connect', address, ...files]), { code: 0, stdout: 'zookeeper\n' })
})

test('invalid or mismatched certificate files are wrong usage', async (t) => {
  const client = authority.issue('apart', 'DNS:client')
  const refused = async (args: readonly string[], message: RegExp): Promise<void> => {
    const { code, stderr } = await vivarium(['ls', '/', '--connect', 'a.invalid', ...args])
    t.is(code, 2)
    t.regex(stderr, message)
    t.notRegex(stderr, /at .*js:/, 'no stack')
  }
  await refused(
    flags({ cert: client.cert, key: server.key }),
    /--tls-key cannot be used: .*mismatch/,
  )
  await refused(['--tls-ca', client.key], /--tls-ca contains something other than certificates/)
  await refused(['--tls-ca', `${authority.dir}/index.txt`], /index\.txt is not a PEM file/)
})

/**
 * Writes a PEM file as ZooKeeper reads it: with the certificate, and with the key encrypted by that
 * password.
 */
function storeOf(dir: string, { cert, key }: { cert: string; key: string }, password = ''): string {
  const path = join(dir, 'store.pem')
  const out = password === '' ? [] : ['-aes256', '-passout', `pass:${password}`]
  const encrypted = execFileSync('openssl', ['pkey', '-in', key, ...out])
  writeFileSync(path, `${encrypted.toString()}${authority.text(cert)}`)
  return path
}

test('a zoo.cfg with PEM stores serves clients with TLS beside those without', async (t) => {
  const dir = temporaryDirectory(t)
  const [port] = [await freePorts(1)]
  writeFileSync(
    join(dir, 'zoo.cfg'),
    `dataDir=${dir}
     clientPort=0
     secureClientPort=${port}
     ssl.keyStore.location=${storeOf(dir, server, 'typed')}
     ssl.keyStore.password=typed
     ssl.trustStore.location=${authority.ca}`,
  )
  const { address } = await serving(startServer(t, [join(dir, 'zoo.cfg')]))
  const secure = ['--connect', `127.0.0.1:${port}`]
  const own = flags(authority.issue('store-client', 'DNS:client'))
  t.is((await vivarium(['create', '/a', 'secure', ...secure, ...own])).code, 0)
  t.is((await vivarium(['get', '/a', '--connect', address])).stdout, 'secure\n')
  t.is((await vivarium(['get', '/a', ...secure, '--timeout', '1000ms'])).code, 3)
})

test('members link by the PEM stores of their zoo.cfg, without a secret', async (t) => {
  const ports = await freePorts(2)
  const servers = [1, 2].map((id) => {
    return `server.${id}=127.0.0.1:${ports + id - 1}:${ports + id - 1};0`
  })
  const started = [1, 2].map((id) => {
    const dir = temporaryDirectory(t)
    mkdirSync(join(dir, 'data'))
    writeFileSync(join(dir, 'data/myid'), String(id))
    const lines = [
      `dataDir=${dir}/data`,
      'initLimit=5',
      'syncLimit=5',
      ...servers,
      'sslQuorum=true',
      `ssl.quorum.keyStore.location=${storeOf(dir, server)}`,
      `ssl.quorum.trustStore.location=${authority.ca}`,
    ]
    writeFileSync(join(dir, 'zoo.cfg'), lines.join('\n'))
    return startServer(t, [join(dir, 'zoo.cfg')])
  })
  const [first, second] = await Promise.all(started.map(serving))
  t.is((await vivarium(['create', '/a', 'both', '--connect', first!.address])).code, 0)
  await vivarium(['create', '/b', '', '--connect', second!.address])
  t.is((await vivarium(['get', '/a', '--connect', second!.address])).stdout, 'both\n')
})
