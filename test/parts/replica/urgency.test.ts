/** Which watches make the leader send a txn at once. */
import test from 'ava'
import { ViewKeys } from '../../../lib/app/view/view-keys.js'
import { BURST_EVENTS } from '../../../lib/core/base/throttle.js'
import { keyOfWatch } from '../../../lib/core/protocol/watch-keys.js'
import { WatchTable } from '../../../lib/core/tree/watches.js'
import { DEFAULT_REPLICA_TIMING } from '../../../lib/core/replica/options.js'
import { OpenService } from '../../../lib/open/open-service.js'
import { Shared } from '../../../lib/open/shared.js'
import { Story } from './story.js'

const SETTINGS = { name: '', token: undefined, timeout: 2000, onError: () => undefined }

function table(): { watches: WatchTable<string>; keys: () => readonly number[] } {
  const [watches, counts] = [new WatchTable<string>(), new ViewKeys()]
  watches.onScope = (path, scope, by) => void counts.countWatch(path, scope, by)
  return { watches, keys: () => (counts.take(), counts.keys) }
}

test('a lazy watch has no key for its descendants, however it ends', (t) => {
  const { watches, keys } = table()
  const isUrgent = (): boolean => keys().includes(keyOfWatch('/s', 'descendants'))
  for (const modes of [[true], [false], [true, false], [false, true]]) {
    for (const isLazy of modes) watches.add('/s', 'persistentRecursive', 'store', isLazy)
    t.is(isUrgent(), !modes.at(-1))
    watches.removeAll('store')
    t.deepEqual(keys(), [])
  }
})

test('a watch in a watched subtree uses its key, even after that watch has ended', (t) => {
  const { watches, keys } = table()
  watches.add('/q', 'persistentRecursive', 'index')
  const before = keys()
  watches.add('/q/locks/one', 'data', 'job')
  t.deepEqual(keys(), before)
  watches.removeAll('index')
  t.deepEqual(keys(), [keyOfWatch('/q', 'descendants')])
  watches.removeAll('job')
  t.deepEqual(keys(), [])
})

const USES: readonly [string, boolean, (shared: Shared) => unknown][] = [
  ['a read that syncs', false, (shared) => shared.store('s').get('k')],
  [
    'a former listener',
    false,
    (shared) =>
      shared
        .store('s')
        .onChange(() => undefined)
        .stop(),
  ],
  ['a listener', true, (shared) => shared.store('s').onChange(() => undefined)],
  ['a local read', true, (shared) => shared.store('s', { consistency: 'local' }).get('k')],
]

/** A leader, and an observer that gets no txn in time unless it is urgent. */
async function twoProcesses() {
  const pace = { batchMs: 600_000, observerMsMax: 600_000, diskMs: 600_000 }
  const timing = { ...DEFAULT_REPLICA_TIMING, pace }
  const story = await Story.begin(1, { observers: 1, timing })
  const open = async (id: number) => new Shared(new OpenService(await story.open(id), SETTINGS))
  const wakesReader = async (write: (value: number) => Promise<unknown>) => {
    // A heartbeat reports the keys that are no longer used.
    await story.run(10_000)
    for (let value = 0; value < 2 * BURST_EVENTS; value++) await story.settled(write(value))
    await story.run(20)
    return story.process(2).views[0]!.position === story.tree(1).lastZxid
  }
  return { story, writer: await open(1), reader: await open(2), wakesReader }
}

for (const [name, isUrgent, use] of USES)
  test(`a store’s writes ${isUrgent ? 'wake' : 'do not wake'} a process after ${name}`, async (t) => {
    const { story, writer, reader, wakesReader } = await twoProcesses()
    const store = writer.store('s')
    await story.settled(reader.store('s').set('k', 0))
    await story.settled(Promise.resolve(use(reader)))
    t.is(await wakesReader((value) => store.set('k', value)), isUrgent)
    t.is(await story.settled(reader.store('s').get('k')), 2 * BURST_EVENTS - 1)
  })

test('a limit’s writes wake a process that uses it', async (t) => {
  const { story, writer, reader, wakesReader } = await twoProcesses()
  const options = { limit: 1000, interval: 600_000 }
  const limit = writer.limit('l', options)
  await story.settled(reader.limit('l', options).consume('k'))
  t.true(await wakesReader(() => limit.consume('k')))
})
