/**
 * A process that waits for the lock `/lock` at a server. It prints the machine's monotonic time at
 * which it got it.
 */
import { connect } from 'vivarium/client'
import { Lock } from 'vivarium/recipes'

const zk = await connect(process.argv[2] ?? '', { sessionTimeout: 60_000 })
const acquiring = new Lock(zk, '/lock').acquire()
await zk.patient.sync()
console.log('waiting')
await acquiring
console.log(String(process.hrtime.bigint()))
await zk.close()
