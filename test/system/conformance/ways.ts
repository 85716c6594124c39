// Declares a test for each of ZooKeeper's rules, on one way to an ensemble.
import test from 'ava'
import type { Access, Client } from './client.js'
import { MULTI_ROWS } from './rows-multi.js'
import { ORDER_ROWS } from './rows-order.js'
import { STATE_ROWS } from './rows-state.js'
import { WATCH_ROWS } from './rows-watches.js'
import type { Row, Scene } from './row.js'

const ROWS: readonly Row[] = [...ORDER_ROWS, ...STATE_ROWS, ...MULTI_ROWS, ...WATCH_ROWS]
/** A hang guard. */
const PATIENCE_MS = 60_000
const PAUSE_MS = 20

interface Way {
  readonly name: string
  readonly open: () => Promise<Access>
  readonly expected: (row: Row) => unknown
  /** Why it cannot run here. */
  readonly missing?: string | undefined
  readonly leavesOut?: (row: Row) => boolean
}

export const ofLibrary = (row: Row): unknown => ('inProcess' in row ? row.inProcess : row.expect)

const accesses = new Map<Way, Promise<Access>>()

function accessTo(way: Way): Promise<Access> {
  const access = accesses.get(way) ?? way.open()
  accesses.set(way, access)
  return access
}

test.after.always(async () => {
  for (const access of accesses.values()) await (await access).close()
})

async function runRow(row: Row, access: Access, base: string): Promise<unknown> {
  const opened: Client[] = []
  const open = async (): Promise<Client> => {
    const client = await access.open()
    opened.push(client)
    return client
  }
  const client = await open()
  await client.create(base)
  const scene: Scene = {
    client,
    base,
    other: open,
    events: async (watcher = client) => {
      // Events of txns before the sync arrive before its answer.
      await watcher.sync('/')
      return watcher.events.map((event) => event.replace(base, ''))
    },
    until: async (condition) => {
      const end = Date.now() + PATIENCE_MS
      while (!(await condition())) {
        if (Date.now() > end) throw new Error(`not so within ${PATIENCE_MS} ms`)
        await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
      }
    },
  }
  try {
    return await row.run(scene)
  } finally {
    await Promise.all(opened.map((each) => each.close()))
  }
}

export function testRules(way: Way): void {
  const run = way.missing === undefined ? test : test.skip
  for (const [index, row] of ROWS.entries()) {
    if (way.leavesOut?.(row) === true) continue
    run(`${way.name}: ${row.rule}`, async (t) => {
      t.deepEqual(await runRow(row, await accessTo(way), `/row${index}`), way.expected(row))
    })
  }
}
