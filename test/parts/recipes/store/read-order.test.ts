// The results that a client gives its writes before their batch has an answer.
import test from 'ava'
import { BatchedCall } from '../../../../lib/recipes/common/timeouts.js'
import { Write } from '../../../../lib/recipes/store/key-calls.js'
import { NO_LIMIT } from '../../../../lib/recipes/store/key-commands.js'
import type { Command } from '../../../../lib/recipes/store/key-commands.js'
import { KeyTable } from '../../../../lib/recipes/store/key-table.js'
import { PendingRead, ReadOrder } from '../../../../lib/recipes/store/read-order.js'
import { oneVoter } from '../one-voter.js'

test('a write gets its own result, and not that of the eviction after it', async (t) => {
  const session = await (await oneVoter(t)).machine.connect()
  const keySet = { session, path: '/hits', kind: 'store' } as const
  const order = new ReadOrder(keySet, new Set())
  const table = new KeyTable()
  const add: Command = { kind: 'add', key: 'k', amount: 5, ttlMs: 0, keyLimit: NO_LIMIT }
  const commands: Command[] = [add, { kind: 'evict', key: '', maxKeys: 10 }]
  const send = (id: string): Promise<unknown> => {
    const answer = new BatchedCall<unknown>(keySet, {}, () => {})
    const write = new Write(add, (result) => result, answer, {})
    write.serial = order.addWrite()
    order.addBatch(id, [write, write])
    return answer.promise
  }
  const first = send('a')
  const read = new PendingRead('k')
  read.wake = () => read.end()
  order.addRead(read)
  void send('b')
  for (const id of ['a', 'b']) {
    const between = order.betweenCommandsOf(id, id, { table, now: () => 0 })
    between?.(commands.length, table.apply(commands, 0, id, between))
  }
  t.is(await first, 5)
})
