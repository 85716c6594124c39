/**
 * Members that must not be linked, because they share an id or belong to two ensembles, say so on
 * both sides.
 */
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'
import { listed } from '../listed.js'
import { Remote } from '../remote.js'
import { eventually, temporaryDirectory } from '../../support.js'

/** The tests run serially, because each starts several processes. */
const test = ava.serial

/** The options of a member beside the only voter 1. */
function memberOf(dir: string, id: number): JoinOptions {
  return { ...listed(dir, id), peers: { 1: `unix:${join(dir, '1.sock')}` }, observer: id !== 1 }
}

async function expectWarning(t: ExecutionContext, remote: Remote, text: RegExp): Promise<void> {
  const warnings = (): string[] => remote.output.match(/VivariumWarning: .*/g) ?? []
  const meant = (): string[] => warnings().filter((each) => text.test(each))
  await eventually(`the warning ${text}`, () => meant().length > 0)
  t.is(meant().length, 1)
}

test('a voter that has lost its disk and an observer with the data both warn, and keep their data', async (t) => {
  const dir = temporaryDirectory(t)
  const lost = await Remote.join(t, memberOf(dir, 1))
  const observer = await Remote.join(t, memberOf(dir, 9))
  await observer.call('create', '/paid', 'paid')
  await lost.kill()
  const fresh = await Remote.join(t, { ...memberOf(dir, 1), dir: join(dir, 'empty') })
  await fresh.call('create', '/new', 'new')
  await expectWarning(t, fresh, /two ensembles .* replica 9 /)
  await expectWarning(t, observer, /two ensembles .* replica 1 /)
  await fresh.kill()
  await Remote.join(t, memberOf(dir, 1))
  await observer.call('create', '/later', '')
  t.is(await observer.call('data', '/paid'), 'paid')
})

for (const [role, id, optionsOf] of [
  ['an observer', 9, memberOf],
  ['a voter', 2, listed],
] as const) {
  test(`a second process with the id of ${role} is named on both sides, and waits without wrong advice`, async (t) => {
    const dir = temporaryDirectory(t)
    const ids = id === 9 ? [1, 9] : [1, 2, 3]
    const [first] = await Promise.all(ids.map((each) => Remote.join(t, optionsOf(dir, each))))
    const twin = Remote.start(t)
    const place = { dir: join(dir, 'twin'), listen: `unix:${join(dir, 'twin.sock')}` }
    twin.join({ ...optionsOf(dir, id), ...place }).catch(() => undefined)
    await expectWarning(t, first!, new RegExp(`: two processes use id ${id}: .* refuses the other`))
    await expectWarning(t, twin, new RegExp(`: two processes use id ${id}: .* refuses this one`))
    await expectWarning(t, twin, new RegExp(`waits.*; two processes use id ${id}`))
    t.notRegex(twin.output, /if an address is wrong/)
    await first!.call('create', '/undisturbed', '')
    const counters = await first!.call('metrics')
    t.true(counters['refused.ID_IN_USE']! > 0)
  })
}
