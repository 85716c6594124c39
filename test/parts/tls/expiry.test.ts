/** Which certificates and revocation lists get a warning before they expire, and when. */
import { FakeProcess } from '../../fake-process.js'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import type { ExecutionContext } from 'ava'
import { ExpiryWatch } from '../../../lib/app/api/expiry-watch.js'
import { forgetWarnings } from '../../../lib/app/api/warning.js'
import { Credentials, checkClientTls } from '../../../lib/shell/tls/credentials.js'
import { expiryWarningOf } from '../../../lib/shell/tls/expiry.js'
import { where } from '../../systems.js'
import { Authority, HAS_OPENSSL, type Terms } from './authority.js'

const test = where(HAS_OPENSSL).serial

const DAY_MS = 86_400_000
const NOW_MS = Math.floor(Date.now() / 1000) * 1000

/** A validity period, in days from now. */
function days(from: number, until: number): Terms {
  const time = (count: number): string =>
    new Date(NOW_MS + count * DAY_MS).toISOString().replaceAll(/[-:T]|\.000/g, '')
  return { from: time(from), until: time(until) }
}

function authorityOf(
  t: ExecutionContext,
  ...args: ConstructorParameters<typeof Authority>
): Authority {
  const authority = new Authority(...args)
  t.teardown(() => authority.remove())
  return authority
}

const joined = (...paths: string[]): string => paths.map((path) => readFileSync(path)).join('')
const credentialsOf = (tls: object): Credentials => new Credentials(checkClientTls(tls))

test('the warnings begin in the last twelfth of a lifetime, and at most 30 days ahead', (t) => {
  const at = (lifetimeMs: number, leftMs: number): string | undefined => {
    const untilMs = Date.UTC(2030, 0, 1)
    const validity = { part: 'cert', name: 'it', fromMs: untilMs - lifetimeMs, untilMs } as const
    return expiryWarningOf(validity, 'a.pem', untilMs - leftMs)
  }
  for (const [lifetimeMs, noticeMs] of [
    [3650 * DAY_MS, 30 * DAY_MS],
    [90 * DAY_MS, 7.5 * DAY_MS],
    [3_600_000, 300_000],
  ] as const) {
    t.is(at(lifetimeMs, noticeMs + 1), undefined)
    t.regex(at(lifetimeMs, noticeMs) ?? '', /^it in a\.pem expires at 2030-01-01T00:00:00Z/)
  }
  // A watch emits each text once, so these give one warning a day.
  const texts = [2, 1.01, 1, 0.01, 0, -1, -1.01].map((left) => at(365 * DAY_MS, left * DAY_MS))
  t.deepEqual(
    texts.map((text) =>
      /(expires|has expired).*within ([^.]+)/
        .exec(text ?? '')
        ?.slice(1)
        .join(),
    ),
    [
      'expires,2 days',
      'expires,2 days',
      'expires,a day',
      'expires,a day',
      'has expired,the last day',
      'has expired,the last day',
      'has expired,the last 2 days',
    ],
  )
})

test('the chain and the authorities count only as far as they are needed', (t) => {
  const root = authorityOf(t, 'root')
  const ending = authorityOf(t, 'ending', root, days(-400, 5))
  const below = ending.issue('below', 'DNS:a')
  const direct = root.issue('direct', 'DNS:a', days(-1, 100))
  const rows: [tls: object, leftDays: number, warning: RegExp | undefined][] = [
    [
      { ...below, cert: joined(below.cert, ending.ca), ca: root.ca },
      5,
      /"CN=ending" in the option 'tls.cert'/,
    ],
    [{ ...below, ca: joined(root.ca, ending.ca) }, 5, /"CN=ending" in the option 'tls.ca'/],
    [{ ca: ending.ca }, 5, /"CN=ending" in .*ca\.pem expires/],
    [{ ...direct, ca: joined(ending.ca, root.ca) }, 100, undefined],
    [{ ...direct, cert: joined(direct.key, direct.cert, ending.ca) }, 100, undefined],
    [{}, Infinity, undefined],
  ]
  for (const [tls, leftDays, warning] of rows) {
    const credentials = credentialsOf(tls)
    t.is(credentials.expiryMs, NOW_MS + leftDays * DAY_MS)
    t.deepEqual(
      credentials.expiryWarnings().map((text) => warning?.test(text)),
      warning === undefined ? [] : [true],
    )
  }
})

test('the newest revocation list of an authority counts', (t) => {
  const root = authorityOf(t)
  const config = `${root.dir}/ca.cnf`
  const listFor = (count: number): string => {
    writeFileSync(config, root.text(config).replace(/crl_days = \d+/, `crl_days = ${count}`))
    return root.text(root.revoked())
  }
  const [short, long] = [listFor(3), listFor(7)]
  const leftDays = (crl: string): number =>
    Math.round((credentialsOf({ ca: root.ca, crl }).expiryMs - Date.now()) / DAY_MS)
  t.deepEqual([short, short + long, long + short].map(leftDays), [3, 7, 7])
})

test('a watch follows replaced files without a connection, warns once, and ends', async (t) => {
  const root = authorityOf(t)
  const own = root.issue('own', 'DNS:a', days(-1, 100))
  const clock = new FakeProcess(t)
  forgetWarnings()
  const watch = new ExpiryWatch()
  const unwatch = watch.add(credentialsOf(own))
  t.deepEqual([watch.metrics(), clock.warnings], [{ tlsExpiryMs: NOW_MS + 100 * DAY_MS }, []])
  const ending = root.issue('ending', 'DNS:a', days(-360, 5))
  copyFileSync(ending.cert, own.cert)
  copyFileSync(ending.key, own.key)
  t.is(await clock.msUntil(() => clock.warnings.length > 0, 120_000), 60_000)
  await clock.advance(300_000)
  t.is(clock.warnings.length, 1)
  t.regex(clock.warnings.join(), /"CN=ending" in .*own\.pem expires at .*, within 5 days/)
  root.issue('own', 'DNS:a', days(0, 200))
  await clock.advance(60_000)
  t.deepEqual([watch.metrics(), clock.warnings.length], [{ tlsExpiryMs: NOW_MS + 200 * DAY_MS }, 1])
  unwatch()
  t.deepEqual([watch.metrics(), clock.timers.size], [{}, 0])
})
