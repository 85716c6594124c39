// What the log guarantees for a value in chunks, as a value of a store and as a job.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue, Store } from '../../../../lib/recipes/index.js'
import type { TimeoutOptions } from '../../../../lib/recipes/index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { connectFrom, simulated } from '../../client/simulated.js'
import type { Scene } from '../../client/simulated.js'
import { oneVoter, permit } from '../queue/small-state.js'
import { codeOf, namesIn, reasonOf } from '../support.js'
import { MIB, digestOf, isUploading, largeZnodesIn, textOf } from './large-support.js'

const PATH = '/large'
const TEXT = textOf(2 * MIB)
const DIGEST = digestOf(TEXT)

/** One value: a key of a store, or a job with an id. */
interface Slot {
  write(text: string, options?: TimeoutOptions): Promise<unknown>
  /** Resolves with the digest of the value. */
  read(): Promise<string | undefined>
  remove(): Promise<unknown>
}

const SLOTS: Record<string, (session: Coordinator, path?: string) => Slot> = {
  store(session, path = PATH) {
    const store = new Store<string>(session, path)
    return {
      write: (text, options) => store.set('k', text, options),
      read: async () => digestOf((await store.ready()).get('k')),
      remove: () => store.delete('k'),
    }
  },
  queue(session, path = PATH) {
    const queue = new Queue(session, path)
    return {
      write: (text, options) => queue.put(text, { id: 'k', replace: true, ...options }),
      read: async () => digestOf((await queue.get('k'))?.data),
      remove: () => queue.cancel('k'),
    }
  },
}

/** Resolves when the client has stored some chunks, but not all. */
async function inUpload({ world, machine, other }: Scene): Promise<void> {
  machine.delayMs = { up: 50, down: 50 }
  await world.until(() => isUploading(other, PATH))
}

for (const [recipe, slotOf] of Object.entries(SLOTS)) {
  const check = (title: string, run: (t: ExecutionContext) => Promise<void>): void =>
    test.serial(`${title} (${recipe})`, run)
  const inBoth = (
    title: string,
    run: (t: ExecutionContext, scene: Scene, writer: Coordinator, reader: Coordinator) => unknown,
  ): void => {
    for (const kind of ['replica', 'client'])
      test.serial(`${title} (${recipe} of a ${kind})`, async (t) => {
        const scene = await simulated(t, { size: 1 })
        const { client, other } = scene
        await (kind === 'client'
          ? run(t, scene, client, other)
          : run(t, scene, await other.replica.openSession(), client))
      })
  }

  inBoth('a value may have 8 MiB, and no more', async (t, _, writer, reader) => {
    // The JSON of a store's text has two quotation marks.
    const text = textOf(8 * MIB - (recipe === 'store' ? 2 : 0))
    await slotOf(writer).write(text)
    t.is(await codeOf(slotOf(writer).write(`${text}x`)), 'DATA_TOO_LARGE')
    t.is(await slotOf(reader).read(), digestOf(text))
  })

  inBoth('later calls do not overtake a large value', async (t, _, writer) => {
    const slot = slotOf(writer)
    const calls = [slot.write('first'), slot.write(TEXT), writer.create('/a'), slot.write('last')]
    await Promise.all([...calls, writer.create('/b')])
    t.is(await slot.read(), digestOf('last'))
    t.is((await Promise.all([slot.write(TEXT), writer.create('/c'), slot.read()]))[2], DIGEST)
  })

  inBoth('other requests do not wait for a large value', async (t, { other }, writer) => {
    const small = slotOf(writer, '/small')
    await Promise.all([small.write(''), slotOf(writer).write('')])
    const writing = slotOf(writer).write(textOf(7 * MIB))
    await small.write('small')
    await writer.create('/a')
    t.false(largeZnodesIn(other, PATH).some((name) => name.endsWith('.27')))
    await writing
    t.true(largeZnodesIn(other, PATH).some((name) => name.endsWith('.27')))
  })

  inBoth(
    'a large value that is written before close is stored',
    async (t, scene, writer, reader) => {
      const slot = slotOf(writer)
      await slot.write('first')
      const writing = [slot.write(textOf(MIB + 1)), slot.write(TEXT)]
      await scene.world.advance(0)
      await writer.close()
      await Promise.allSettled(writing)
      t.is(await slotOf(reader).read(), DIGEST)
    },
  )

  inBoth('replaced and removed values free their chunks', async (t, { world, other }, writer) => {
    const slot = slotOf(writer)
    for (let round = 0; round < 8; round++) {
      await slot.write(textOf(2 * MIB - 2, String(round)))
      t.true(largeZnodesIn(other, PATH).length <= 4 * 8)
    }
    await slot.remove()
    await world.advance(30_000)
    t.deepEqual(largeZnodesIn(other, PATH), [])
  })

  inBoth('a large value outlives compactions', async (t, { world, other }, writer, reader) => {
    await slotOf(writer).write(TEXT)
    const hasBatch = (path: string): boolean => namesIn(other, path).join().includes('-batch-')
    while (hasBatch(PATH) || hasBatch(`${PATH}/log`)) await world.advance(20_000)
    t.is(await slotOf(reader).read(), DIGEST)
  })

  check('a writer that is killed between two chunks leaves nothing', async (t) => {
    const scene = await simulated(t, { size: 1 })
    const { world, machine, client, other } = scene
    await slotOf(other).write(TEXT)
    const before = largeZnodesIn(other, PATH)
    slotOf(client)
      .write(textOf(4 * MIB))
      .catch(() => undefined)
    await inUpload(scene)
    await world.advance(100)
    machine.kill()
    t.is(await slotOf(other).read(), DIGEST)
    await world.advance(15_000)
    t.deepEqual(largeZnodesIn(other, PATH), before)
    t.is(await slotOf(other).read(), DIGEST)
  })

  check('the chunks of a killed writer are deleted although they fill a quota', async (t) => {
    const scene = await simulated(t, { size: 1 })
    const { world, machine, client, other } = scene
    await slotOf(other).write('small')
    slotOf(client)
      .write(TEXT)
      .catch(() => undefined)
    await inUpload(scene)
    machine.kill()
    await other.setQuota(PATH, { hardBytes: 100_000 })
    await world.advance(15_000)
    t.deepEqual(largeZnodesIn(other, PATH), [])
  })

  check('a call that times out between two chunks has no effect', async (t) => {
    const scene = await simulated(t, { size: 1 })
    const slot = slotOf(scene.client)
    await slot.write('old')
    const writing = slot.write(textOf(7 * MIB), { timeout: 700 })
    await inUpload(scene)
    t.like(await reasonOf(writing), { name: 'TimeoutError' })
    await scene.world.advance(2000)
    t.deepEqual(largeZnodesIn(scene.other, PATH), [])
    t.is(await slot.read(), digestOf('old'))
  })

  check('a close that does not wait rejects the large call and those behind it', async (t) => {
    const scene = await simulated(t, { size: 1 })
    const slot = slotOf(scene.client)
    await slotOf(scene.other).write('old')
    const codes = Promise.all([TEXT, 'last'].map((text) => codeOf(slot.write(text))))
    await inUpload(scene)
    await scene.client.close({ timeout: 0 })
    t.deepEqual(await codes, ['SESSION_CLOSED', 'SESSION_CLOSED'])
    await scene.world.advance(15_000)
    t.deepEqual(largeZnodesIn(scene.other, PATH), [])
    t.is(await slotOf(scene.other).read(), digestOf('old'))
  })

  check('a compaction spares the chunks of a slow writer', async (t) => {
    const scene = await simulated(t, { size: 1, sessionTimeout: 30_000 })
    const { world, machine, client, other } = scene
    const writing = slotOf(client).write(TEXT)
    await inUpload(scene)
    machine.pause()
    const names = largeZnodesIn(other, PATH)
    await slotOf(other).write('small')
    await world.advance(12_000)
    t.regex([...namesIn(other, PATH), ...namesIn(other, `${PATH}/log`)].join(), /-keys-/)
    t.true(names.every((name) => largeZnodesIn(other, PATH).includes(name)))
    machine.resume()
    await writing
    t.is(await slotOf(other).read(), DIGEST)
  })

  for (const [event, interrupt] of [
    ['a lost connection', ({ machine }) => machine.cut()],
    ['the deletion of its path', ({ other }) => other.deleteRecursive(PATH)],
    [
      'the expiry of a session that resumes',
      async ({ world, machine }) => {
        machine.isolate()
        await world.advance(20_000)
        machine.heal()
      },
    ],
  ] satisfies [string, (scene: Scene) => unknown][]) {
    check(`a large value is stored despite ${event}`, async (t) => {
      const scene = await simulated(t, { size: 1, resume: true })
      const writing = slotOf(scene.client).write(TEXT)
      await inUpload(scene)
      await Promise.resolve(interrupt(scene))
      await writing
      t.is(await slotOf(scene.other).read(), DIGEST)
      t.is(new Set(largeZnodesIn(scene.other, PATH).map((name) => name.split('.')[0])).size, 1)
    })
  }

  check('a client that has missed the batch and its compaction reads the value', async (t) => {
    const { world, machine, client, other } = await simulated(t, {
      size: 1,
      sessionTimeout: 30_000,
    })
    await slotOf(other).write(textOf(2 * MIB, 'old'))
    await slotOf(client).read()
    machine.isolate()
    for (const text of [textOf(3 * MIB), textOf(4 * MIB), TEXT]) await slotOf(other).write(text)
    await world.advance(8000)
    machine.heal()
    t.is(await slotOf(client).read(), DIGEST)
  })

  check('a client with a small limit for requests writes smaller chunks', async (t) => {
    const options = { maxRequestBytes: 20_000 }
    const { gateways, other } = await simulated(t, { size: 1 })
    const machine = new ClientMachine(gateways, 'two')
    const slot = slotOf(await connectFrom(machine, gateways.connectString, options))
    for (const text of [14_000, 14_900, 19_000, 300_000].map((bytes) => textOf(bytes))) {
      await slot.write(text)
      t.is(await slotOf(other).read(), digestOf(text))
    }
  })

  inBoth('a value that a quota refuses frees its chunks', async (t, { other }, writer) => {
    await other.create(PATH)
    await other.setQuota(PATH, { hardBytes: 3 * MIB })
    const slot = slotOf(writer)
    const [refused] = await Promise.all([codeOf(slot.write(textOf(4 * MIB))), slot.write(TEXT)])
    t.is(refused, 'QUOTA_EXCEEDED')
    t.is(await slot.read(), DIGEST)
    t.true(largeZnodesIn(other, PATH).length <= 9)
  })

  check(
    'a value that is larger than its share of the state leaves the rest to others',
    async (t) => {
      const { zk } = await oneVoter(t, '/unused', 8 * MIB)
      let peakBytes = 0
      const onChange = (): void => void (peakBytes = Math.max(peakBytes, zk.access.stateBytes!))
      await zk.addWatch('/', 'persistentRecursive', onChange)
      t.is(await codeOf(slotOf(zk).write(textOf(7.5 * MIB))), 'QUOTA_EXCEEDED')
      t.deepEqual(largeZnodesIn(zk, PATH), [])
      t.true(peakBytes < 6 * MIB)
    },
  )

  inBoth('a session that may not delete stores no chunk', async (t, { other }, writer) => {
    await other.createPath(`${PATH}/log`)
    for (const path of [`${PATH}/log`, PATH]) await permit(other, path, 1 + 2 + 4)
    t.is(await codeOf(slotOf(writer).write(TEXT)), 'NO_AUTH')
    t.deepEqual(largeZnodesIn(other, PATH), [])
  })

  inBoth('the chunks have the ACL of the log', async (t, { other }, writer) => {
    await other.createPath(`${PATH}/log`)
    for (const path of [`${PATH}/log`, PATH]) await permit(other, path, 1 + 4 + 8)
    await slotOf(writer).write(TEXT)
    t.like(await aclOfChunk(other), [{ perms: 13 }])
  })
}

async function aclOfChunk(zk: Session): Promise<unknown> {
  return (await zk.getACL(`${PATH}/${largeZnodesIn(zk, PATH)[0]}`)).acl
}
