import test from 'ava'
import { checkPlatform } from '../../../lib/shell/thread/thread.js'

test('an unsupported platform is refused with the reason', (t) => {
  t.notThrows(() => checkPlatform(true))
  t.throws(() => checkPlatform(false), { code: 'INSTALLATION', message: /Node/ })
})
