/**
 * An Express service that exports reports, with a progress bar, a cancel button and a schedule for
 * each customer. All its state is in one queue, so any worker can answer any request.
 *
 *     node dist/module/cli.js start dist/examples/reports/service.js --workers 3
 *
 * Then open http://127.0.0.1:8080/customers/ada/, and kill a worker during an export.
 */
import { randomInt, randomUUID } from 'node:crypto'
import { createServer } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import express from 'express'
import { gracefulShutdown, open } from 'vivarium'
import { ready } from 'vivarium/cluster'

const { PORT: port = '8080' } = process.env
const PAGE = fileURLToPath(new URL('../../../examples/reports/page', import.meta.url))
const MONTHS = 12
/** Customers choose from these, so that none can schedule more reports than the workers finish. */
const CRON_EXPRESSIONS = ['*/5 * * * * *', '0 6 * * *', '0 6 * * 1']
const HTTP_STATUS: Record<string, number> = {
  BAD_ARGUMENTS: 400,
  NO_RESULT: 404,
  JOB_FAILED: 500,
  OUTCOME_UNKNOWN: 503,
  TimeoutError: 503,
}

const shared = await open()

const reports = shared.queue<{ customer: string }>('reports').withResults<string>()

reports.work(
  async ({ customer }, item) => {
    let csv = 'customer,month,orders\n'
    for (let month = 1; month <= MONTHS; month += 1) {
      // This stands for a slow query. The signal ends it when the job is cancelled.
      const orders = await delay(200, randomInt(1000), { signal: item.signal })
      csv += `${customer},${month},${orders}\n`
      item.progress(month / MONTHS)
    }
    // Results are held in memory. Upload a large file instead, and return its address.
    return csv
  },
  {
    concurrency: 10,
    keepCompleted: { count: 10_000, age: 8 * 24 * 3_600_000 },
    keepDead: { count: 1000 },
  },
)

/** Scheduled jobs have ids of the same form, with their time as the name. */
function idOf({ customer, name }: { customer: string; name: string }): string {
  return `${customer}@${name}`
}

const app = express()
app.get('/', (_request, response) => response.redirect('/customers/ada/'))

// A real service checks here that this customer is logged in.
app.param('customer', (_request, response, next, customer: string) => {
  if (/^[a-z][\w-]{0,39}$/.test(customer)) next()
  else response.sendStatus(404)
})

// The key runs one report of a customer at a time, so that nobody occupies all workers.
app.post('/customers/:customer/reports', async ({ params: { customer } }, response) => {
  const name = randomUUID()
  await reports.put({ customer }, { id: idOf({ customer, name }), key: customer })
  response.status(202).json({ name })
})

app.get('/customers/:customer/reports/:name', async ({ params }, response) => {
  const job = await reports.get(idOf(params))
  response.json({ state: job?.state ?? 'gone', progress: job?.progress ?? 0 })
})

// This waits for a report that is not finished yet.
app.get('/customers/:customer/reports/:name/csv', async ({ params }, response) => {
  const csv = await reports.result(idOf(params), { timeout: 5000 })
  response.attachment('report.csv').send(csv)
})

app.delete('/customers/:customer/reports/:name', async ({ params }, response) => {
  response.json({ isCancelled: await reports.cancel(idOf(params), { running: true }) })
})

app.put('/customers/:customer/schedule', express.json(), async ({ params, body }, response) => {
  const { customer } = params
  const { when = '', timeZone } = (body ?? {}) as { when?: string; timeZone?: string }
  if (!CRON_EXPRESSIONS.includes(when)) return void response.sendStatus(400)
  const options = { timeZone, key: customer }
  response.json({ isChanged: await reports.schedule(customer, when, { customer }, options) })
})

app.get('/customers/:customer/schedule', async ({ params }, response) => {
  const schedule = (await reports.schedules()).find(({ id }) => id === params.customer)
  response.json({ when: schedule?.when, nextAt: schedule?.nextAt, lastAt: schedule?.lastAt })
})

app.delete('/customers/:customer/schedule', async ({ params }, response) => {
  response.json({ isChanged: await reports.unschedule(params.customer) })
})

app.use('/customers/:customer', express.static(PAGE))

const sendError: express.ErrorRequestHandler = (error, _request, response, next) => {
  const status = HTTP_STATUS[error?.code] ?? HTTP_STATUS[error?.name]
  if (status === undefined) next(error)
  else response.sendStatus(status)
}
app.use(sendError)

gracefulShutdown(shared, { server: createServer(app).listen(Number(port), '127.0.0.1') })
ready()
