/** The timeout of `shared.lock`, when the quorum is lost while the call waits for a holder. */
import test from 'ava'
import { OpenService } from '../../../lib/open/open-service.js'
import { Shared } from '../../../lib/open/shared.js'
import { ensemble as createEnsemble } from '../../virtual-time.js'

test('a timeout that the program has set ends the wait, if the silence begins in its first half', async (t) => {
  await using ensemble = await createEnsemble({ seed: 1, size: 3 })
  const settings = { name: '', token: undefined, timeout: 2000, onError: () => undefined }
  const shared = new Shared(new OpenService(await ensemble.join(1), settings))
  await new Promise((resolve) => {
    shared.lock('a', () => new Promise(() => resolve(undefined))).catch(() => undefined)
  })
  const calledAt = ensemble.now
  const rejectedAt = shared.lock('a', () => NaN).catch(() => ensemble.now)
  await ensemble.advance(600)
  for (const id of [2, 3]) await ensemble.pause(id)
  await ensemble.advance(15_000)
  t.is(Math.round(((await rejectedAt) - calledAt) / 100), 20)
})
