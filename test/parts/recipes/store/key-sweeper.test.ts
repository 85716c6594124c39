// When idle key sets are polled and opened. The sweeper wakes at each even second.
import test from 'ava'
import { StateBudget } from '../../../../lib/recipes/common/budgets.js'
import { KeySweeper } from '../../../../lib/recipes/store/key-sweeper.js'
import type { IdleSet } from '../../../../lib/recipes/store/key-sweeper.js'
import { errorWith, fakeSession } from '../fake-session.js'

class Sweeping {
  events: string[] = []
  stat: object | null = { pzxid: 1, numChildren: 2 }
  children = ['store-keys-1', 'store-keys-1-0', 'limits-keys-1', 'other']
  readonly heap = { heapBytes: Infinity, heapRoomBytes: Infinity }
  readonly session = fakeSession(
    {
      access: {
        fetchStat: async (path: string) => {
          if (path.lastIndexOf('/') > 0) return { dataLength: 50_000 }
          this.note(`poll ${path}`)
          if (this.stat instanceof Error) throw this.stat
          return this.stat
        },
        fetchChildren: async (path: string) => {
          if (path !== '/') return this.children
          this.note('list')
          return ['s', 'open']
        },
      },
    },
    { state: this.heap },
  )
  readonly sweeper: KeySweeper<string> = new KeySweeper(this.session, {
    has: ({ path }) => path === '/open',
    sweep: async (keySet) => {
      this.note(`open ${keySet.path}`)
      this.sweeper.remove(keySet)
    },
  })

  note(event: string): void {
    this.events.push(`${this.session.clock.now / 1000} ${event.replace(' /s', '')}`)
  }

  add(fields?: Partial<IdleSet<string>>): IdleSet<string> {
    const set = {
      session: this.session,
      path: '/s',
      kind: 'store' as const,
      bytes: 0,
      pzxid: 1,
      ...fields,
    }
    this.sweeper.add(set)
    return set
  }

  async during(seconds: number): Promise<string> {
    await this.session.clock.advance(1000 * seconds)
    return this.events.splice(0).join(', ')
  }
}

test('an idle set is opened when it is due, and later if its keys are unknown', async (t) => {
  const rows: [Partial<IdleSet<string>>, Partial<Sweeping>, events: string, timers: number][] = [
    [{ openAt: 3000 }, {}, '4 poll, 4 open', 0],
    [{ openAt: 19_000 }, {}, '16 poll, 20 poll, 20 open', 0],
    // Reading 100,000 bytes takes five seconds of the background's rate.
    [{}, {}, '16 poll, 22 poll, 22 open', 0],
    [{ openAt: 3000, pzxid: 0 }, {}, '4 poll, 20 poll, 26 poll, 26 open', 0],
    [{ openAt: 3000 }, { children: ['other'] }, '4 poll, 36 poll', 1],
    [{ openAt: 3000 }, { stat: errorWith('NO_AUTH') }, '4 poll, 36 poll', 1],
    [{ openAt: 3000 }, { stat: null }, '4 poll', 0],
    [{ openAt: 3000 }, { stat: { numChildren: 0 } }, '4 poll', 0],
  ]
  await Promise.all(
    rows.map(async ([set, tree, events, timers]) => {
      const sweeping = Object.assign(new Sweeping(), tree)
      sweeping.add(set)
      t.deepEqual([await sweeping.during(40), sweeping.session.clock.timers.size], [events, timers])
    }),
  )
})

// The heap's budget is global, so no other test may fill it meanwhile.
test.serial('the sweeper opens only as many sets at once as the heap can hold', async (t) => {
  const sweeping = new Sweeping()
  Object.assign(sweeping.heap, { heapBytes: 2e6, heapRoomBytes: 2e6 })
  sweeping.add({ openAt: 1 })
  sweeping.add({ openAt: 2, path: '/t' })
  t.is(sweeping.session.clock.timers.size, 1)
  t.is(await sweeping.during(36), '2 poll, 2 poll /t, 2 open, 34 poll /t, 34 open /t')
  sweeping.add({ openAt: 1 })
  t.is(await sweeping.during(2), '38 poll, 38 open')
})

test('an idle set keeps its bytes and its memo, and rests during an outage or a drain', async (t) => {
  const sweeping = new Sweeping()
  const { session, sweeper } = sweeping
  const set = sweeping.add({ openAt: 1, bytes: 70, memo: 'saved' })
  for (const isAlive of [false, true]) {
    Object.assign(session, { alive: isAlive, draining: isAlive })
    t.is(await sweeping.during(2), '')
  }
  t.deepEqual(
    [sweeper.remove({ ...set, kind: 'limits' }), StateBudget.of(session).usedBytes],
    [undefined, 70],
  )
  t.deepEqual([sweeper.remove(set), StateBudget.of(session).usedBytes], ['saved', 0])
})

test('the children of a path are swept unless they are open, until the session ends', async (t) => {
  const sweeping = Object.assign(new Sweeping(), { children: [] })
  const { session, sweeper } = sweeping
  const listing = sweeper.sweepChildren({ session, path: '/', kind: 'store' })
  t.is(await sweeping.during(34), '2 list, 18 poll, 32.06 list, 34 poll')
  Object.assign(session, { endReason: errorWith('SESSION_CLOSED') })
  await sweeping.during(30)
  await listing
  t.is(session.clock.timers.size, 0)
})
