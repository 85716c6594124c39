/** A process without the option `archive`, in the directory of a service that has it. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { eventually, temporaryDirectory } from '../../support.js'
import { Remote } from '../remote.js'

test('a process that could lead needs the archive while another one has it', async (t) => {
  const [dir, archive] = [temporaryDirectory(t), temporaryDirectory(t)]
  const service = await Remote.join(t, { dir, archive })
  await service.call('create', '/a', 'kept')
  await eventually('it saves', () => existsSync(join(dir, 'archiving-report.json')))
  const script = Remote.start(t)
  await t.throwsAsync(script.join({ dir }), { code: 'BAD_ARGUMENTS', message: /'archive'/ })
  t.is(await (await Remote.join(t, { dir, observer: true })).close(), 0)

  // The service gives its archive up.
  await service.kill()
  await script.join({ dir })
  t.is(await script.call('data', '/a'), 'kept')
})
