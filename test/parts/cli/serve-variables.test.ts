// How `vivarium serve` combines its flags with the variables of `open`.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { withVariables } from '../../../lib/cli/serve/environment.js'
import { planFromFlags } from '../../../lib/cli/serve/serve-plan.js'
import type { ServeFlags, ServePlan } from '../../../lib/cli/serve/serve-plan.js'
import { Variables } from '../../../lib/open/variables.js'
import { temporaryDirectory } from '../../support.js'

const MEMBER = { VIVARIUM_ID: '1', VIVARIUM_PEERS: '{"1":"tcp://a:1","2":"tcp://b:1"}' }

function planOf(flags: ServeFlags, values: Record<string, string>): ServePlan {
  return withVariables(planFromFlags({ ...flags, dir: 'd' }), flags, new Variables(values))
}

test('a flag takes precedence over its variable, and the variables supply the rest', (t) => {
  const secret = 'the secret of all members'
  const values = { ...MEMBER, VIVARIUM_DIR: 'e', VIVARIUM_SECRET: secret, VIVARIUM_CONNECT: 'c:1' }
  t.like(planOf({ id: '2' }, values).join, { dir: 'd', id: 2, listen: 'tcp://b:1', secret })
})

test('certificates apply to members and clients, whether flags or variables name them', (t) => {
  const dir = temporaryDirectory(t)
  const files = { ca: join(dir, 'ca.crt'), cert: join(dir, 'tls.crt'), key: join(dir, 'tls.key') }
  for (const path of Object.values(files)) writeFileSync(path, '')
  const flags = { 'tls-ca': files.ca, 'tls-cert': files.cert, 'tls-key': files.key }
  for (const plan of [planOf({}, { ...MEMBER, VIVARIUM_TLS: dir }), planOf(flags, MEMBER)])
    t.like(plan, { join: { tls: files }, gateway: { tls: files } })
})
