/** When a gateway reports the session of a client to the leader. */
import test from 'ava'
import { RemoteCore } from '../../../lib/app/view/gateway-session.js'

const at = (mono: number) => ({ mono, wall: mono })

test('the heartbeat of a client is repeated until it is confirmed, and no longer', (t) => {
  const session = new RemoteCore({} as never, 10_000, new Uint8Array(16), {} as never)
  session.opened(1, 1, at(0))
  session.touch()
  t.deepEqual(
    [1000, 2000, 3000].map((ms) => session.takeHeartbeatDue(at(ms))),
    [true, true, true],
  )
  session.confirm(at(2000))
  t.false(session.takeHeartbeatDue(at(4000)))
})
