/**
 * One broker: a member of the group, a replica of each partition, and a candidate for controller.
 * demo.ts starts it.
 */
import { join } from 'vivarium'
import { GroupMembership } from 'vivarium/recipes'
import { listen } from './calls.js'
import { runController } from './controller.js'
import { Log } from './log.js'
import { MEMBERS, PARTITIONS } from './metadata.js'
import { Partition } from './partition.js'

const [folder = '', name = ''] = process.argv.slice(2)
process.once('disconnect', () => process.exit())

// The demo's process has the vote, so that it may stop any broker. In production the brokers of
// three machines would vote.
const zk = await join({ dir: `${folder}/data`, observer: true, resume: true, sessionTimeout: 4000 })
const group = new GroupMembership(zk, MEMBERS)

const copies = PARTITIONS.map((partition) => {
  const log = new Log(`${folder}/${name}-${partition}.log`)
  return { log, leader: new Partition({ zk, group, name, partition, log }) }
})

const port = await listen(async (call) => {
  const copy = copies[call.partition]
  if (copy === undefined) throw new Error(`there is no partition ${call.partition}`)
  if (call.kind === 'copy') return copy.log.write(call.batch)
  if (call.kind === 'produce') return copy.leader.commit([call.message])
  // A consumer gets only messages that no later leader can lack.
  const length = await copy.leader.commit([])
  return copy.log.messages.slice(0, length)
})
// A killed predecessor on another machine or in a container would keep the name until its session's
// timeout.
await group.join({ port }, { name })

// The demo asks for a pause at the worst moment, as a frozen container or a long garbage collection
// could cause it.
let shallPause = false
process.on('message', () => {
  shallPause = true
  process.send?.({ willPause: true })
})

await runController({
  zk,
  name,
  group,
  beforeWrite() {
    if (shallPause) process.kill(process.pid, 'SIGSTOP')
    shallPause = false
  },
  onFenced: (epoch) => process.send?.({ fenced: epoch }),
})
