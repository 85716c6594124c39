/** What the decoders of ZooKeeper's protocol say about bytes that they cannot read. */
import test from 'ava'
import { decodeLease, encodeLease } from '../../../lib/shell/jute/extensions.js'
import { JuteReader } from '../../../lib/shell/jute/reader.js'
import { readAcl, readMultiHeader } from '../../../lib/shell/jute/records.js'

test('a refused field is named with its code, its value and the bytes that are left', (t) => {
  const rows: [hex: string, read: (reader: JuteReader) => unknown, code: string, text: string][] = [
    ['02', (r) => r.bool(), 'BAD_VALUE', 'a boolean must be 0 or 1, not 2'],
    ['00', (r) => r.int(), 'TRUNCATED', 'a field needs 4 bytes, but the frame has only 1 left'],
    ['fffffffe', (r) => r.text(), 'BAD_LENGTH', 'a field has the negative length -2'],
    ['0000', (r) => r.end(), 'TRAILING_BYTES', 'the frame has 2 bytes after its last field'],
    ['fffffffe', readAcl, 'BAD_LENGTH', 'a list cannot have -2 items: the frame has 0 bytes left'],
    [
      `00000002${'00'.repeat(23)}`,
      readAcl,
      'BAD_LENGTH',
      'a list cannot have 2 items: the frame has 23 bytes left',
    ],
    [
      '000000050100000000',
      readMultiHeader,
      'BAD_VALUE',
      'the end marker of a multi must have type -1, not 5',
    ],
  ]
  for (const [hex, read, code, message] of rows)
    t.throws(() => read(new JuteReader(Buffer.from(hex, 'hex'))), {
      name: 'JuteError',
      code,
      message,
    })
})

test('the answer about a lease has fixed bytes, to which a later release may add', (t) => {
  const [failover, clusterId] = [{ electionTimeoutMs: 3000, spansMachines: true }, 'ab'.repeat(16)]
  const bytes = Buffer.from(encodeLease(4.2, 2, failover, clusterId))
  t.is(bytes.toString('hex'), `00000005400000000000000000000bb801${clusterId}`)
  const sized = Buffer.from(encodeLease(4.2, 2, failover, clusterId, 1))
  t.is(sized.toString('hex'), `${bytes.toString('hex')}3ff0000000000000`)
  t.deepEqual(decodeLease(Buffer.concat([sized, bytes])), {
    stateBytes: 1,
    ageMs: 5,
    stateLimitBytes: 2,
    failover,
    clusterId,
  })
  t.is(decodeLease(bytes.subarray(0, -1)), undefined)
  t.is(decodeLease(encodeLease(Infinity, 2, failover, clusterId))?.ageMs, Infinity)
})
