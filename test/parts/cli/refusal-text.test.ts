// No command ends with a bare code of ZooKeeper's protocol.
import test from 'ava'
import { failureOf } from '../../../lib/cli/failure.js'
import { refusalOf as importRefusalOf } from '../../../lib/cli/migration/import-target.js'
import { refusalOf } from '../../../lib/client/link/client-error.js'
import { ZooKeeperError } from '../../../lib/core/protocol/zookeeper-error.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'

test('each code that a server can answer with is explained, and stays in the message', (t) => {
  for (const [code, errno] of Object.entries(WIRE_ERROR).filter(([name]) => name !== 'OK')) {
    const request = { kind: 'delete', path: '/a', version: -1 } as const
    for (const error of [refusalOf(errno, request), importRefusalOf(errno)]) {
      const failure = failureOf(error)
      t.is(failure.code, code)
      t.regex(failure.message, new RegExp(`${code} \\(${errno}\\): \\w+ \\S`))
    }
  }
})

test("a code that the library's client only passes on is explained too", (t) => {
  const error = new ZooKeeperError('OVERLOADED', 'get: the server has answered with THROTTLED_OP')
  t.regex(failureOf(error).message, /THROTTLED_OP: the server is overloaded/)
})
