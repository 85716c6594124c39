/**
 * The service as five processes that are kept running: node dist/examples/workers/start-workers.js
 */
import { startWorkers } from 'vivarium/cluster'

const { VIVARIUM_DIR: dir = './data' } = process.env
const exec = new URL('./service.js', import.meta.url)

const workers = await startWorkers({ workers: 5, dir, exec })
console.log(`${workers.status().length} workers are ready`)

process.on('SIGHUP', () => {
  void workers.restart().then(() => console.log('all are new'), console.error)
})
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void workers.close())
