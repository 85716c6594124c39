/** The requests of `replica.reconfigure`, and what it does with each answer. */
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { FakeProcess, replace } from '../../fake-process.js'
import { reconfigure } from '../../../lib/app/join/reconfigure.js'
import type { Reconfiguration } from '../../../lib/app/session/handle.js'
import { bindView, remoteSessions } from '../../../lib/app/view/gateway-sessions.js'
import { systemClock } from '../../../lib/shell/time/system-clock.js'
import { temporaryDirectory } from '../../support.js'

const test = ava.serial
const CLOSE = { kind: 'closeSession' }
const REMOVAL = { kind: 'reconfigure', remove: 3, version: -1 }

/** Each change gets the next answer: an error code, or `expired`. Later changes succeed. */
function scene(t: ExecutionContext, ...answers: string[]) {
  const dir = temporaryDirectory(t)
  const time = new FakeProcess(t)
  const sent: object[] = []
  const replica = {} as never
  bindView(replica, {} as never)
  const open = async (_: number, { onEnd }: { onEnd: (reason: string) => void }) => ({
    data: () => undefined,
    request(body: { kind: string }, done: (outcome: object) => void) {
      sent.push(body)
      const code = body.kind === 'reconfigure' ? answers.shift() : undefined
      if (code === 'expired') onEnd(code)
      else done(code === undefined ? { kind: 'done' } : { kind: 'error', code })
    },
  })
  replace(t, Object.getPrototypeOf(remoteSessions(replica)) as object, 'open', open)
  const change = (options: Reconfiguration) => reconfigure(replica, dir, systemClock, options)
  return { time, sent, change }
}

test('a change is repeated after a temporary error, until its timeout', async (t) => {
  const temporary = ['NEW_CONFIG_NO_QUORUM', 'RECONFIG_IN_PROGRESS', 'CONNECTION_LOSS']
  const { time, change } = scene(t, ...temporary, 'NO_AUTH', ...temporary)
  t.is(await time.msOf(t.throwsAsync(change({ remove: [3] }), { code: 'NO_AUTH' })), 300)
  const late = change({ remove: [3], timeout: 100 })
  t.is(await time.msOf(t.throwsAsync(late, { code: 'RECONFIG_IN_PROGRESS' })), 100)
})

test('a change whose session ends has an unknown outcome, and an aborted one none', async (t) => {
  const { time, sent, change } = scene(t, 'expired')
  await t.throwsAsync(change({ remove: [3] }), {
    code: 'OUTCOME_UNKNOWN',
    message:
      'the session that requested the change has ended (expired): check the voters, or repeat the change',
  })
  const stop = new AbortController()
  const aborted = change({ remove: [3], signal: stop.signal })
  stop.abort(new Error('stop'))
  await time.msOf(t.throwsAsync(aborted, { message: 'stop' }))
  await t.throwsAsync(change({ size: 3 }), {
    code: 'RECONFIG_DISABLED',
    message: "reconfigure: 'size' is for a shared directory: add and remove members by their ids",
  })
  t.deepEqual(sent, [REMOVAL, CLOSE])
})
