/**
 * The list of sessions that `gracefulShutdown` drains. It is global, so this test needs a process
 * of its own.
 */
import test from 'ava'
import { addOpenSession, openSessions } from '../../../lib/app/session/open-sessions.js'

test('adding a session looks at few others, and only open sessions are listed', (t) => {
  let looks = 0
  const sessions = Array.from({ length: 10_000 }, (_, index) => ({
    jobs: {},
    get state() {
      looks += 1
      return index % 2 === 0 ? 'connected' : 'closed'
    },
  }))
  for (const session of sessions) addOpenSession(session as never)
  t.true(looks < 10 * sessions.length, `${looks} looks`)
  t.is(openSessions().length, sessions.length / 2)
})
