import test from 'ava'
import { checkPlatform } from '../../../lib/shell/thread/thread.js'

test('an unsupported platform is refused with the reason', (t) => {
  const shared = { kind: 'shared' } as const
  t.notThrows(() => checkPlatform(shared, 'linux', true))
  t.throws(() => checkPlatform(shared, 'win32', true), { code: 'INSTALLATION', message: /Windows/ })
  t.throws(() => checkPlatform(shared, 'linux', false), { code: 'INSTALLATION', message: /Node/ })
})
