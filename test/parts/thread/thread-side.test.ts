/** The thread of a replica, before that replica is open. */
import { join } from 'node:path'
import test from 'ava'
import { FLAGS, FLAG_GONE } from '../../../lib/shell/thread/thread-options.js'
import { DirectJournal } from '../../../lib/shell/wire/direct-journal.js'
import { ThreadSide } from '../../../lib/shell/thread/thread-side.js'
import { temporaryDirectory } from '../../support.js'

test('a replica that is still opening can be released, as at the exit of its process', async (t) => {
  // The directory is missing, so the opening fails and leaves nothing to close.
  const dir = join(temporaryDirectory(t), 'missing')
  const flags = new Int32Array(new SharedArrayBuffer(FLAGS * Int32Array.BYTES_PER_ELEMENT))
  const posted: unknown[] = []
  const port = { postMessage: posted.push.bind(posted), unref() {}, close() {} }
  const options = { dir, ensemble: { kind: 'shared', size: 1 } }
  const side = new ThreadSide({
    options,
    flags,
    journal: DirectJournal.create().memory,
    port,
  } as never)
  const opening = side.open()
  side.release()
  t.is(flags[FLAG_GONE], 1)
  await opening
  t.like(posted, [{ kind: 'refused' }])
})
