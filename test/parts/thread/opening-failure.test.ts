/** The code and the reason with which `join` fails when the thread of its replica does. */
import test from 'ava'
import { openingFailureOf } from '../../../lib/shell/thread/opening-failure.js'

function errorOf(code: string, cause?: Error): Error {
  return Object.assign(new Error('one\ntwo', { cause }), { code })
}

test('each failure of an opening gets a public code, and keeps its message', (t) => {
  for (const [own, code] of Object.entries({
    BAD_ADDRESS: 'BAD_ARGUMENTS',
    PATH_TOO_LONG: 'BAD_ARGUMENTS',
    LISTEN_FAILED: 'BAD_ARGUMENTS',
    NOT_A_SOCKET: 'SLOT_TAKEN',
    ADDRESS_IN_USE: 'SLOT_TAKEN',
    INSECURE_LISTENER: 'INSECURE',
    DAMAGED: 'DAMAGED',
    INSTALLATION: 'INSTALLATION',
    EMFILE: 'STORAGE',
    ERR_OTHER: 'REPLICA_FAILED',
    CLOSED: 'REPLICA_FAILED',
  } as const))
    t.deepEqual(openingFailureOf(errorOf(own)), { code, reason: 'one\ntwo' })
  t.deepEqual(openingFailureOf(7), { code: 'REPLICA_FAILED', reason: '7' })
})

test('a lack of descriptors or disk space for the socket is no fault of the arguments', (t) => {
  const codeWith = (cause: string) =>
    openingFailureOf(errorOf('LISTEN_FAILED', errorOf(cause))).code
  t.deepEqual(['EMFILE', 'ENOSPC', 'EACCES'].map(codeWith), ['STORAGE', 'STORAGE', 'BAD_ARGUMENTS'])
})

test('a missing module and a full heap come with their advice', (t) => {
  for (const code of ['MODULE_NOT_FOUND', 'ERR_MODULE_NOT_FOUND'])
    t.deepEqual(openingFailureOf(errorOf('STORAGE', errorOf(code))), {
      code: 'INSTALLATION',
      reason:
        'one (install it beside vivarium; a bundler must leave vivarium out: mark it as external)',
    })
  const { code, reason } = openingFailureOf(errorOf('ERR_WORKER_OUT_OF_MEMORY'))
  t.deepEqual(
    [code, reason.replace(/, whose limit is \d+ MiB/, '')],
    [
      'REPLICA_FAILED',
      "the replicated state does not fit into the heap of the replica's thread: start Node with a larger --max-old-space-size (in MiB), as an argument or in NODE_OPTIONS",
    ],
  )
})
