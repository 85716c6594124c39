// The option, the variable and the flag for a second secret.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { checkJoinOptions } from '../../../lib/app/join/join-options.js'
import { planFromFlags, planFromZooCfg } from '../../../lib/cli/serve/serve-plan.js'
import { deploymentOf } from '../../../lib/open/open-options.js'
import { Variables } from '../../../lib/open/variables.js'
import { slashed, temporaryDirectory } from '../../support.js'

test('the variable of the second secret keeps its quotes, and may be empty', (t) => {
  const read = (value: string, secret?: string): object =>
    deploymentOf({ secret }, new Variables({ VIVARIUM_ACCEPT_SECRET: value }))
  t.like(read('"old"', 'new'), { options: { secret: 'new', acceptSecret: '"old"' } })
  for (const empty of ['', ' \n', '""'])
    t.like(read(empty, 'new'), { options: { acceptSecret: undefined } })
  t.throws(() => read('old'), { code: 'BAD_ARGUMENTS', message: /VIVARIUM_SECRET is not set/ })
})

test('a second secret is refused if it is empty, short, no secret, or alone', (t) => {
  const refusal = { code: 'BAD_ARGUMENTS', message: /option 'acceptSecret'/ }
  for (const acceptSecret of ['', '\n', 'short', 7, ['old']])
    t.throws(
      () => checkJoinOptions({ dir: 'd', secret: 'new secret of the test', acceptSecret }),
      refusal,
    )
  t.throws(() => checkJoinOptions({ dir: 'd', acceptSecret: 'old secret of the test' }), refusal)
})

test('serve reads a second secret, with and without a zoo.cfg', (t) => {
  const dir = temporaryDirectory(t)
  const file = (name: string, text = `${name} secret of the test`): string => {
    writeFileSync(join(dir, name), text, { mode: 0o600 })
    return join(dir, name)
  }
  const flags = { dir, 'accept-secret-file': file('old') }
  const config = file('zoo.cfg', `clientPort=1\nvivarium.secretFile=${slashed(file('new'))}`)
  for (const plan of [
    planFromFlags({ ...flags, 'secret-file': file('new') }),
    planFromZooCfg(config, flags),
  ])
    t.deepEqual(
      [plan.join.secret, plan.join.acceptSecret].map((each) => Buffer.from(each!).toString()),
      ['new secret of the test', 'old secret of the test'],
    )
  t.throws(() => planFromFlags(flags), { message: /needs --secret-file/ })
})
