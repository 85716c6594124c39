/** When a name counts as slow. The resolver is a fake, and the time is virtual. */
import dns from 'node:dns'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { VirtualTime } from '../thread/virtual-time.js'
import { lookUp } from '../../../lib/shell/dns/lookups.js'
import { replace } from '../../fake-process.js'

const test = ava.serial

function scene(t: ExecutionContext) {
  const time = new VirtualTime(t)
  const running: ((error: Error | null) => void)[] = []
  replace(t, dns, 'lookup', (_: string, __: object, end: () => void) => running.push(end))
  const begin = (host: string, family = 4) =>
    lookUp(host, { family }, { isWaiting: () => true, done() {} })
  const end = (ms: number, hasFailed: boolean): void => {
    time.block(ms)
    while (running.length > 0) running.shift()!(hasFailed ? new Error('silent') : null)
  }
  /** True if two lookups of the name run one at a time. Both are quick. */
  const isSlow = (host: string): boolean => {
    for (const family of [4, 6]) begin(host, family)
    const count = running.length
    end(0, false)
    return count === 1
  }
  return { begin, end, isSlow }
}

test('a name is slow after one failure or two successes that took a second', (t) => {
  const { begin, end, isSlow } = scene(t)
  for (const [times, hasFailed, expected] of [
    [[999], true, false],
    [[1000], true, true],
    [[1000], false, false],
    [[1000, 1000], false, true],
    [[1000, 999, 1000], false, false],
  ] as const) {
    for (const ms of times) {
      begin('slow.invalid')
      end(ms, hasFailed)
    }
    t.is(isSlow('slow.invalid'), expected, `${times.join()} ${hasFailed}`)
  }
})

test('only the last 1000 slow names are remembered', (t) => {
  const { begin, end, isSlow } = scene(t)
  for (let number = 0; number <= 1000; number++) begin(`${number}.invalid`)
  end(1000, true)
  t.deepEqual(['0.invalid', '1.invalid'].map(isSlow), [false, true])
})

test('an error that the resolver throws reaches the caller later', async (t) => {
  const error = new Error('invalid')
  replace(t, dns, 'lookup', () => {
    throw error
  })
  const results: unknown[] = []
  await new Promise((resolve) => {
    lookUp('a.invalid', {}, { isWaiting: () => true, done: (...all) => resolve(results.push(all)) })
    t.is(results.length, 0)
  })
  t.deepEqual(results, [[error, [], undefined]])
})
