// Checks ZooKeeper's rules, one per row, in process, through the gateway, and with `connect` at the
// gateway and at Apache ZooKeeper.
import test from 'ava'
import { ensemble } from '../../../lib/testing/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { IS_SHORT } from '../../thorough.js'
import { zooKeeperMissing } from '../interop/apache-zookeeper.js'
import type { Access, Client } from './client.js'
import { connectedToApache, connectedToGateway } from './connected.js'
import { inProcess } from './in-process.js'
import { MULTI_ROWS } from './rows-multi.js'
import { ORDER_ROWS } from './rows-order.js'
import { STATE_ROWS } from './rows-state.js'
import { WATCH_ROWS } from './rows-watches.js'
import type { Row, Scene } from './row.js'
import { throughGateway } from './through-gateway.js'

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

const one = (): Promise<Ensemble> => ensemble({ size: 1, time: 'real', sessionTimeout: 60_000 })
const ofLibrary = (row: Row): unknown => ('inProcess' in row ? row.inProcess : row.expect)

const WAYS: readonly Way[] = [
  { name: 'in process', open: () => one().then(inProcess), expected: ofLibrary },
  {
    name: 'through the gateway',
    open: () => one().then(throughGateway),
    expected: (row) => row.expect,
  },
  {
    name: 'connected to the gateway',
    open: () => one().then(connectedToGateway),
    expected: ofLibrary,
  },
  {
    name: 'connected to ZooKeeper',
    open: connectedToApache,
    expected: (row) => ('atApache' in row ? row.atApache : ofLibrary(row)),
    missing: zooKeeperMissing(),
    leavesOut: (row) => row.variesAtApache === true,
  },
]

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

for (const way of WAYS) {
  // The short set starts no Java.
  if (IS_SHORT && way.open === connectedToApache) continue
  const run = way.missing === undefined ? test : test.skip
  for (const [index, row] of ROWS.entries()) {
    if (way.leavesOut?.(row) === true) continue
    run(`${way.name}: ${row.rule}`, async (t) => {
      t.deepEqual(await runRow(row, await accessTo(way), `/row${index}`), way.expected(row))
    })
  }
}
