/**
 * A primary that prints its workers and then only waits:
 * `node primary-program.js <directory> <program>`
 */
import { startWorkers } from 'vivarium/cluster'

const [dir = '', exec = ''] = process.argv.slice(2)
const workers = await startWorkers({ dir: `${dir}/data`, size: 3, workers: 3, exec })
console.log(JSON.stringify(workers.status().map(({ pid }) => pid)))
