import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readLogins, readSecret, readToken } from '../../../lib/cli/serve/config-files.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

onUnix('a secret file is refused only if every user of the machine can read it', (t) => {
  delete process.env['KUBERNETES_SERVICE_HOST']
  const top = temporaryDirectory(t)
  const [dir, link] = [join(top, 'inner'), join(temporaryDirectory(t), 'link')]
  const path = join(dir, 'secret')
  mkdirSync(dir)
  chmodSync(dir, 0o755)
  writeFileSync(path, 'the secret of the test')
  symlinkSync(path, link)
  const read = (topMode: number, fileMode: number, name = path): unknown => {
    chmodSync(top, topMode)
    chmodSync(path, fileMode)
    return readSecret(name)
  }
  const message = /^every user of this machine can read the secret in .*: run chmod o-r on it$/
  t.throws(() => read(0o711, 0o644), { code: 'USAGE', message })
  t.throws(() => read(0o755, 0o444, link), { message })
  t.throws(() => readToken(path), { message: /^every user .* the token in / })
  t.throws(() => readLogins(path, 'Server'), { message: /^every user .* the passwords in / })
  t.truthy(read(0o755, 0o640))
  t.truthy(read(0o750, 0o644))
  process.env['KUBERNETES_SERVICE_HOST'] = '10.0.0.1'
  t.truthy(read(0o755, 0o644))
})
