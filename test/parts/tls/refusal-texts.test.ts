/** What is said about wrong options of TLS, and about the certificate of a peer. */
import test from 'ava'
import { checkClientTls, checkTls } from '../../../lib/shell/tls/credentials.js'
import { checkName, objectionIn } from '../../../lib/shell/tls/objections.js'

const PEM = '-----BEGIN X-----\n-----END X-----'
const PAIR = { cert: PEM, key: PEM }

test('a wrong option of TLS is named with what it must be', (t) => {
  const source = 'must be the path of a PEM file, or PEM text'
  for (const [check, options, message] of [
    [checkTls, null, "'tls' must be an object with cert and key"],
    [checkClientTls, 'a', "'tls' must be true, or an object with ca"],
    [checkClientTls, { allowPlain: false }, `'tls' has no field "allowPlain"`],
    [checkTls, { pfx: '' }, `'tls' has no field "pfx"`],
    [checkTls, { passphrase: 1 }, "'tls.passphrase' must be a string"],
    [checkTls, { allowPlain: 1 }, "'tls.allowPlain' must be a boolean"],
    [checkTls, {}, "'tls.cert' is missing"],
    [checkClientTls, { cert: PEM }, "'tls.key' is missing"],
    [checkTls, { ...PAIR, crl: PEM }, "'tls.crl' needs 'tls.ca'"],
    [checkTls, { cert: '' }, `'tls.cert' ${source}`],
    [checkTls, { ca: Buffer.from('a') }, "'tls.ca' is not a PEM file in UTF-8"],
    [
      checkTls,
      { ...PAIR, key: PEM.slice(0, 20) },
      "'tls.key' is not complete: an END line is missing",
    ],
  ] as const)
    t.throws(() => check(options), { message: `option ${message}` })
})

test('each fault of a certificate has its reason, and an error of the network has none', (t) => {
  const issuer = 'the certificate was not issued by an authority in `ca`'
  const chain = `${issuer}, or an intermediate certificate is missing in its file`
  for (const [code, reason] of Object.entries({
    CERT_HAS_EXPIRED: 'the certificate has expired',
    CERT_NOT_YET_VALID: 'the certificate is not valid yet',
    CERT_REVOKED: 'the certificate is revoked',
    CRL_HAS_EXPIRED: 'the list of revoked certificates in `crl` has expired',
    UNABLE_TO_GET_CRL:
      '`crl` has no list of the authority that issued the certificate: it needs one for each authority up to the root, which must be in `ca`',
    INVALID_PURPOSE:
      'the extended key usage of the certificate or of its authority does not include this use',
    DEPTH_ZERO_SELF_SIGNED_CERT: issuer,
    SELF_SIGNED_CERT_IN_CHAIN: issuer,
    UNABLE_TO_GET_ISSUER_CERT:
      '`ca` has the intermediate authority of the certificate without its root, and that authority is not valid now',
    UNABLE_TO_GET_ISSUER_CERT_LOCALLY: chain,
    UNABLE_TO_VERIFY_LEAF_SIGNATURE: chain,
    EE_KEY_TOO_SMALL: 'the certificate is not valid (EE_KEY_TOO_SMALL)',
    ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: 'it showed no certificate',
    ERR_TLS_CERT_ALTNAME_INVALID: 'its own message',
    ERR_SSL_WRONG_VERSION_NUMBER: undefined,
    ECONNRESET: undefined,
    '': undefined,
  }))
    t.is(objectionIn(Object.assign(new Error('its own message'), { code })), reason)
})

test('a certificate for another name is refused with its names and the rule', (t) => {
  const wildcard = ': a wildcard stands for the first label of a name only'
  const none = ': it has no subjectAltName, and the common name does not count'
  for (const [host, certificate, names, rule] of [
    ['a.b', { subjectaltname: 'DNS:c.b' }, 'DNS:c.b', ''],
    ['a.a.b', { subjectaltname: 'DNS:*.b' }, 'DNS:*.b', wildcard],
    ['1.2.3.4', { subjectaltname: 'DNS:*.2.3.4' }, 'DNS:*.2.3.4', wildcard],
    ['a', { subject: { CN: 'a' } }, 'CN:a', none],
    ['a', { subject: { CN: `\n${'x'.repeat(300)}` } }, `CN:?${'x'.repeat(196)}`, none],
    ['a', {}, 'no name', none],
  ] as const)
    t.like(checkName(host, certificate as never), {
      code: 'ERR_TLS_CERT_ALTNAME_INVALID',
      message: `the certificate is for ${names}, not for ${host}${rule}`,
    })
  t.is(checkName('a.B.', { subjectaltname: 'DNS:c, DNS:*.b' } as never), undefined)
})
