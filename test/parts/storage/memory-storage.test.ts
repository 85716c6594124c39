/** The storage in memory fulfils the contract of storage. */
import { Random } from '../../../lib/core/base/random.js'
import { MemoryDisk, MemoryStorage } from './memory-storage.js'
import { testConformance } from './conformance.js'
import { IDENTITY } from './support.js'

testConformance('memory', () => {
  const disk = new MemoryDisk()
  const random = new Random(1)
  return (identity = IDENTITY) => new MemoryStorage(disk, identity, () => random.uint32())
})
