import test from 'ava'
import { jobZnodeAt } from '../../../../lib/core/protocol/job-znodes.js'

test("a queue's share counts jobs and their failures, but no similar znodes of a program", (t) => {
  for (const [path, isJob] of [
    ['items/item-0100-0000000007', true],
    ['items/item-0100--2147483648', true],
    ['temporary/item-0100-after-5-id=a,12.0', true],
    ['dead/item-0100-id=a,0000000007-12', true],
    ['dead/item-0100-12.0-12/failure', false],
    ['retries/item-0100-12.0', false],
    ['retries/item-0100-12.0@1-00000000050', false],
    // The write of `runNow`.
    ['retries/item-0100-12.0@1-00000000000', undefined],
    ['items/item-79-red', undefined],
    ['items/item-79-12', undefined],
    ['dead/item-79-red-1', undefined],
    ['retries/item-79-red', undefined],
  ] as const)
    t.is(jobZnodeAt(`/q/${path}`)?.isJob, isJob, path)
})
