/** Which processes and copies of the state count for its default limit. */
import test from 'ava'
import { countCopies } from '../../../lib/shell/host/memory-limit.js'

const ONE = { processes: 1, copies: 2 }
const TWO = { processes: 2, copies: 4 }

test('workers count one more process, before and during a reload, and other processes do not', (t) => {
  const three = { processes: 3, copies: 6 }
  t.deepEqual(countCopies([{ pid: 1, worker: 'a' }]), TWO)
  t.deepEqual(countCopies([1, 2, 3].map((pid) => ({ pid, worker: 'a' }))), TWO)
  t.deepEqual(countCopies([1, 2].map((pid) => ({ pid, worker: `${pid}` }))), three)
  t.deepEqual(countCopies([{ pid: 1 }, { pid: 2, worker: 'a' }]), three)
  t.deepEqual(countCopies([{ pid: 1 }, { pid: 2 }]), TWO)
})

test('an adopted replica counts as a copy only with a tree of its own', (t) => {
  t.deepEqual(countCopies([{ pid: 1 }, { pid: 1, sharesTree: true }]), ONE)
  t.deepEqual(countCopies([{ pid: 1, sharesTree: true }]), ONE)
  t.deepEqual(countCopies([{ pid: 1 }, { pid: 1 }]), { processes: 1, copies: 3 })
})

test('a command counts only if it is alone', (t) => {
  t.deepEqual(countCopies([{ pid: 1 }, { pid: 2, isCommand: true }]), ONE)
  t.deepEqual(countCopies([{ pid: 2, isCommand: true }]), ONE)
})
