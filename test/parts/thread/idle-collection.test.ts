/** An idle replica's thread gives memory back, and never stops for long. */
import test from 'ava'
import {
  OWN_HEAP,
  ReplicaCollection,
  STOPPED_HEAP_BYTES_MAX,
} from '../../../lib/shell/thread/idle-collection.js'
import type { Heap } from '../../../lib/shell/thread/idle-collection.js'

const MIB = 1024 * 1024

class FakeHeap implements Heap {
  liveBytes = 10 * MIB
  garbageBytes = 0
  nowMs = 0
  stopMs = 0
  canStop = true
  readonly #collection = new ReplicaCollection(this, () => this.nowMs)
  #calls: string[] = []

  heldBytes(): number {
    return this.liveBytes + this.garbageBytes
  }

  usedBytes(): number {
    return this.heldBytes()
  }

  collect(): Promise<void> {
    this.#calls.push('stop')
    if (!this.canStop) return Promise.reject(new Error('no inspector'))
    this.garbageBytes = 0
    this.nowMs += this.stopMs
    return Promise.resolve()
  }

  /** Returns the collections of that many idle seconds. */
  async idle(seconds: number): Promise<string[]> {
    this.#calls = []
    for (let second = 0; second < seconds; second++) {
      this.nowMs += 1000
      await this.#collection.onIdle()
    }
    return this.#calls
  }
}

test('a thread collects once after a load, and not while its heap stays as it is', async (t) => {
  const heap = new FakeHeap()
  heap.garbageBytes = MIB
  t.deepEqual(await heap.idle(100), [])
  heap.garbageBytes = 30 * MIB
  t.deepEqual(await heap.idle(100), ['stop'])
})

test('a thread with a large heap is not stopped', async (t) => {
  const heap = new FakeHeap()
  heap.liveBytes = STOPPED_HEAP_BYTES_MAX + 1
  t.deepEqual(await heap.idle(100), [])
})

test('a slow collection delays the next one', async (t) => {
  const heap = new FakeHeap()
  heap.stopMs = 1000
  heap.garbageBytes = 30 * MIB
  await heap.idle(1)
  heap.garbageBytes = 30 * MIB
  t.deepEqual(await heap.idle(30), [])
  t.deepEqual(await heap.idle(100), ['stop'])
})

test('a thread without an inspector tries once', async (t) => {
  const heap = new FakeHeap()
  heap.canStop = false
  heap.garbageBytes = 30 * MIB
  t.deepEqual(await heap.idle(100), ['stop'])
})

test('a collection gives back the memory of garbage', async (t) => {
  const objects = Array.from({ length: 300_000 }, (_, index) => [index, index])
  const before = OWN_HEAP.heldBytes()
  objects.length = 0
  await OWN_HEAP.collect()
  t.true(OWN_HEAP.heldBytes() < before - 10 * MIB)
})
