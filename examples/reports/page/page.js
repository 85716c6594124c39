/** Shows one report and the schedule. The report's name is in the URL, so it survives a reload. */
const STATES = {
  waiting: 'Waiting…',
  running: 'Exporting…',
  delayed: 'Waiting for another attempt…',
  completed: 'Done.',
  dead: 'The export has failed.',
  gone: 'This report was cancelled or has expired.',
}

const element = (id) => document.querySelector(`#${id}`)
const reportPath = () => `reports/${encodeURIComponent(location.hash.slice(1))}`

async function send(method, path, body) {
  const response = await fetch(path, {
    method,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(10_000),
  })
  if (!response.ok) throw new Error(response.statusText)
  return response.json()
}

/** Returns the milliseconds until the next update, or `undefined` if nothing will change. */
async function showReport() {
  const path = reportPath()
  const { state, progress = 0 } = location.hash ? await send('GET', path) : {}
  const isPending = ['waiting', 'running', 'delayed'].includes(state)
  element('report').hidden = state === undefined
  element('progress').value = progress
  element('state').textContent = STATES[state]
  element('cancel').disabled = !isPending
  element('download').hidden = state !== 'completed'
  element('download').href = `${path}/csv`
  return isPending ? 200 : undefined
}

/** Returns the same as `showReport`. */
async function showSchedule() {
  const { when = '', nextAt, lastAt } = await send('GET', 'schedule')
  element('when').value = when
  element('next').textContent = nextAt && `Next report: ${new Date(nextAt).toLocaleString()}`
  element('latest').hidden = lastAt === undefined
  element('latest').href = `#${lastAt}`
  return nextAt && Math.max(new Date(nextAt) - Date.now(), 1000)
}

/** Repeats `show`, also after a failed request. Returns a function that repeats it at once. */
function poll(show) {
  let timer
  let last = Promise.resolve()
  const run = async () => {
    clearTimeout(timer)
    const delayMs = await show().catch(() => 1000)
    if (delayMs !== undefined) timer = setTimeout(update, delayMs)
  }
  const update = () => void (last = last.then(run))
  update()
  return update
}

function on(id, event, action) {
  element(id).addEventListener(event, () => {
    element('problem').textContent = ''
    action().catch((error) => (element('problem').textContent = `Try again: ${error.message}`))
  })
}

const updateSchedule = poll(showSchedule)
addEventListener('hashchange', poll(showReport))

on('export', 'click', async () => (location.hash = (await send('POST', 'reports')).name))
on('cancel', 'click', () => send('DELETE', reportPath()))
on('when', 'change', () => {
  const when = element('when').value
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions()
  const sent = when ? send('PUT', 'schedule', { when, timeZone }) : send('DELETE', 'schedule')
  return sent.finally(updateSchedule)
})
