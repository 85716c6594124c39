// The subject of a certificate is written as Java writes it. The expected texts come from
// `X500Principal` of Java 17.
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { join } from 'node:path'
import anyTest, { type TestFn } from 'ava'
import { parseAcl } from '../../../lib/cli/acl-text.js'
import { subjectOf } from '../../../lib/shell/tls/subject.js'
import { temporaryDirectory } from '../../support.js'
import { HAS_OPENSSL } from './authority.js'

const test = (HAS_OPENSSL ? anyTest : anyTest.skip) as TestFn

/** A subject in the notation of OpenSSL, and in that of Java. */
const SUBJECTS: readonly (readonly [string, string])[] = [
  ['/C=DE/ST=B/L=C/street=D/O=E/OU=F/CN=g', 'CN=g,OU=F,O=E,STREET=D,L=C,ST=B,C=DE'],
  ['/DC=org/DC=example/UID=ann+CN=Ann', 'CN=Ann+UID=ann,DC=example,DC=org'],
  ['/CN=a/emailAddress=a@b.c', '1.2.840.113549.1.9.1=#16056140622e63,CN=a'],
  ['/O=Größe, Inc./CN=a,O=b', String.raw`CN=a\,O\=b,O=Größe\, Inc.`],
  [String.raw`/CN=  #a "b" <c>;\+\\ `, String.raw`CN=\ \ \#a \"b\" \<c\>\;\+\\\ `],
  ['/', ''],
]

test('a subject has Java’s order, keywords and escapes', (t) => {
  const key = ['-newkey', 'ed25519', '-nodes', '-keyout', join(temporaryDirectory(t), 'key')]
  for (const [subject, expected] of SUBJECTS) {
    const args = ['req', '-x509', ...key, '-utf8', '-multivalue-rdn', '-subj', subject]
    const { raw } = new X509Certificate(execFileSync('openssl', args, { stdio: 'pipe' }))
    t.is(subjectOf(raw), expected)
    t.is(subjectOf(raw.subarray(0, -1)), '', 'a certificate that is cut off')
  }
})

anyTest('the commas of a subject do not end an entry of --acl', (t) => {
  t.deepEqual(parseAcl('x509:CN=a,O=b:rw, world:anyone:r'), [
    { perms: 3, scheme: 'x509', id: 'CN=a,O=b' },
    { perms: 1, scheme: 'world', id: 'anyone' },
  ])
})

anyTest('each type of string is read, and a subject with an incomplete attribute is empty', (t) => {
  const der = (tag: string, hex: string): string =>
    tag + (hex.length / 2).toString(16).padStart(2, '0') + hex
  const named = (value: string, type = '550403'): string => der('30', der('06', type) + value)
  for (const [attribute, expected] of [
    [named('1e0400e420ac'), 'CN=ä€,CN=a'],
    [named('1e0100'), 'CN=#1e0100,CN=a'],
    [named('1401e4'), 'CN=ä,CN=a'],
    [named('02020102'), 'CN=#02020102,CN=a'],
    [named('0c84000000020d00'), 'CN=\\\r\\00,CN=a'],
    [named('0c0161', '883703'), '2.999.3=#0c0161,CN=a'],
    ...['', '0c80', '0c8200', '0c85000000000161'].map((value) => [named(value), ''] as const),
    ['', ''],
  ] as const) {
    const subject = der('30', der('31', named('0c0161')) + der('31', attribute))
    t.is(subjectOf(Buffer.from(der('30', der('30', '0500'.repeat(4) + subject)), 'hex')), expected)
  }
})
