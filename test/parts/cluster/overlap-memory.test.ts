/** The warning that a new process does not fit beside the old ones. */
import test from 'ava'
import { overlapWarning } from '../../../lib/cluster/overlap-memory.js'

const MIB = 2 ** 20

function warningOf(residentMib: number[], totalMib: number, availableMib = Infinity): string {
  const memory = { totalBytes: totalMib * MIB, availableBytes: availableMib * MIB }
  const residentBytes = residentMib.map((mib) => mib * MIB)
  return overlapWarning(residentBytes, memory) ?? ''
}

test('an overlap that exceeds the memory causes a warning with figures', (t) => {
  t.regex(warningOf([340], 512), /needs about 300 MiB, and 157 of 512 MiB are free/)
  t.is(warningOf([340], 1024), '')
  t.is(warningOf([], 32), '')
})

test('the code that workers share counts once for an overlap', (t) => {
  t.is(warningOf([90, 90, 90, 90, 90, 90], 512), '')
})

test('a new process is not expected to be as large as a leaking one', (t) => {
  t.is(warningOf([700, 100], 1024), '')
  t.not(warningOf([900, 100], 1024), '')
})

test('the memory of other programs is not free for an overlap', (t) => {
  t.regex(warningOf([340], 8192, 100), /100 of 8192 MiB are free/)
})
