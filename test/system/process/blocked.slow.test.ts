/**
 * A process with a blocked main thread, even the leader's, does not disturb the ensemble (P10, P8).
 */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ava from 'ava'
import { ensemble, sorted } from '../remote.js'
import { eventually, temporaryDirectory } from '../../support.js'

/** The tests run serially, because each starts several processes. */
const test = ava.serial

/** No process may count as dead because the machine stalls. */
const LONG_TIMEOUT = { internals: { timing: { silenceMs: 30_000 } }, timeout: 60_000 }

/** Measures the longest stall of this process, in ms. `end` returns it. */
function watchTheMachine(): { readonly end: () => number } {
  let last = performance.now()
  let longest = 0
  const look = (): void => {
    const now = performance.now()
    longest = Math.max(longest, now - last)
    last = now
  }
  const timer = setInterval(look, 5)
  return {
    end: () => {
      clearInterval(timer)
      look()
      return longest
    },
  }
}

test('while the leader’s main thread is blocked for 3 s, others write without a gap and there is no election', async (t) => {
  const remotes = await ensemble(t, temporaryDirectory(t), LONG_TIMEOUT)
  const [leader, writer, third] = await sorted(remotes)
  await writer!.call('create', '/a', '')
  const before = await writer!.call('status')

  let gap = Infinity
  // A shared machine, or one process of it, may itself stand still for that long. That is
  // subtracted, or measured again.
  for (let round = 1; round <= 5 && gap > 500; round += 1) {
    const machine = watchTheMachine()
    await writer!.call('startWriter', '/a', 10)
    await leader.call('block', 3000)
    const { longestGapMs, writes } = await writer!.call('stopWriter')
    const stoodStillMs = machine.end()
    gap = longestGapMs - stoodStillMs
    t.log(
      `round ${round}: ${writes} writes, longest gap ${longestGapMs.toFixed(1)} ms, ` +
        `of which the machine stood still for ${stoodStillMs.toFixed(1)} ms`,
    )
  }
  t.true(gap <= 500, `a gap of ${gap} ms`)

  const after = await third!.call('status')
  t.is(after.epoch, before.epoch)
  t.is(after.leader, before.leader)
  t.deepEqual(
    (await leader.call('states')).map(({ state }) => state),
    ['connected'],
  )
})

test('a main thread blocked beyond its timeout knows at its first instruction that the session is lost', async (t) => {
  const remotes = await ensemble(t, temporaryDirectory(t), { ...LONG_TIMEOUT, timeout: 5000 })
  const [, blocked, other] = await sorted(remotes)
  await blocked!.call('create', '/mine', '', { ephemeral: true })
  const release = join(temporaryDirectory(t), 'release')
  const report = blocked!.call('blockUntil', release)
  await eventually('it is blocked', () => existsSync(`${release}.begun`))
  await eventually('the ephemeral is gone', async () => !(await other!.call('exists', '/mine')))
  writeFileSync(release, '')
  t.deepEqual(await report, { aliveBefore: true, aliveAfter: false, stateAfter: 'suspended' })
  await eventually('it is told', async () => {
    return (await blocked!.call('state')).state === 'expired'
  })
  t.deepEqual(
    (await blocked!.call('states')).map(({ state, code }) => [state, code]),
    [
      ['connected', undefined],
      ['suspended', undefined],
      ['expired', 'SESSION_EXPIRED'],
    ],
  )
  // The replica lives on, and gives the next session.
  await blocked!.call('openSession', 60_000)
  t.is(await blocked!.call('create', '/next', '', undefined, 1), '/next')
})
