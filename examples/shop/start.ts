/** The shop as four workers on one port, without Redis: node dist/examples/shop/start.js */
import { randomBytes } from 'node:crypto'
import { startWorkers } from 'vivarium/cluster'

const { PORT: port = '8080' } = process.env
// Without a fixed secret, logins end with this process.
const { COOKIE_SECRET = randomBytes(32).toString('hex') } = process.env
const exec = new URL('./service.js', import.meta.url)

const workers = await startWorkers({ workers: 4, exec, env: { COOKIE_SECRET } })
console.log(`4 workers serve http://127.0.0.1:${port}`)

process.on('SIGHUP', () => {
  workers.restart().then(() => console.log('deployed'), console.error)
})
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void workers.close())
