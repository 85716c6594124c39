// The console says only what is so, also beside a delayed, a failing and a silent server.
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { eventually } from '../../support.js'
import { inChromium, operate, scene } from './operator.js'
import { ask } from './support.js'

const DAY_MS = 86_400_000

inChromium(
  'figures are marked with their age while the server is silent, and requests time out',
  async (t) => {
    const { zk } = await scene(t)
    await zk.create('/a', 'old')
    const { sees, misses, fail, heal, expire } = await operate(t, zk, 'znodes?path=/a')
    await sees('old', 'pre')
    fail(/./, 'held')
    await zk.setData('/a', 'new')
    t.regex(await sees('These figures are', '#age'), /are \d+ s old/)
    await expire()
    await sees('This server has not answered in 15 s', '#notice')
    await sees('old', '.old pre')
    heal()
    await expire()
    await sees('new', '#content:not(.old) pre')
    await misses('not answered')
  },
)

inChromium('a server that asks for the token is no longer shown as unreachable', async (t) => {
  const { zk } = await scene(t)
  const { sees, fail, heal, run } = await operate(t, zk, 'ensemble')
  fail(/./, 'down')
  await sees('does not answer', '#notice')
  await run('sessionStorage.clear()')
  heal()
  await sees('Token', 'dialog')
  t.notRegex(await sees('Token'), /does not answer|not reachable/)
})

inChromium('figures are marked with their age while selected text holds them', async (t) => {
  const { zk } = await scene(t)
  await zk.create('/a', 'old')
  const { sees, run } = await operate(t, zk, 'znodes?path=/a')
  await run('getSelection().selectAllChildren(document.querySelector("pre"))')
  await zk.setData('/a', 'new')
  t.regex(await sees('while text is selected', '#age'), /are \d+ s old/)
  await run('getSelection().removeAllRanges()')
  await sees('new', '#content:not(.old) pre')
})

inChromium('a refresh keeps the focus, and the position of the page and of the data', async (t) => {
  const { zk } = await scene(t)
  const lines = 'a line\n'.repeat(500)
  await zk.create('/a', lines)
  await Promise.all(Array.from({ length: 100 }, (_, at) => zk.create(`/a/${at}`, '')))
  const { page, sees, run } = await operate(t, zk, 'znodes?path=/a')
  await run('(one => (one.focus(), one.scrollTo(0, 700)))(document.querySelector("pre"))')
  await run('scrollTo(0, 900)')
  await zk.setData('/a', `${lines}the end`)
  await sees('the end', 'pre')
  const state = '[scrollY, document.activeElement.tagName, document.activeElement.scrollTop]'
  t.deepEqual(await page.until(state), [900, 'PRE', 700])
  await page.resize(360, 700)
  const tops = `['pre', '.list'].map((one) => document.querySelector(one).offsetTop)`
  const [data, children] = (await page.until(tops)) as number[]
  t.true(data! < children!)
  const right = `document.querySelector('[href="#search"]').getBoundingClientRect().right`
  t.true(Number(await page.until(right)) <= 360)
})

inChromium(
  'a failed request is reported, also before a dialog opens and after it has closed',
  async (t) => {
    const { zk, text } = await scene(t)
    await zk.create('/a', 'old')
    const { press, fill, sees, fail, held, release } = await operate(t, zk, 'znodes?path=/a')
    fail(/api\/data/, 'down')
    await press('Change data')
    await sees('Change data: /a: This server does not answer.', '#result')
    fail(/^PUT/, 'held')
    await press('Change data', 'button:not([aria-busy])')
    await fill('dialog textarea', 'mine')
    await press('Save')
    await eventually('the write arrives', () => held.length > 0)
    await press('Close')
    fail(/^PUT/, 'down')
    release()
    await sees('/a: This server does not answer. The change may still take effect.', '#result')
    t.is(text('/a'), 'old')
  },
)

inChromium(
  'a save that has timed out but was applied is reported as saved at the next try',
  async (t) => {
    const { zk, text } = await scene(t)
    await zk.create('/a', 'old')
    const { press, fill, sees, fail, heal, expire } = await operate(t, zk, 'znodes?path=/a')
    await press('Change data')
    await fill('dialog textarea', 'mine')
    fail(/^PUT/, 'mute')
    await press('Save')
    await eventually('the write is applied', () => text('/a') === 'mine')
    await expire()
    await sees('The change may still take effect', 'dialog')
    heal()
    await press('Save')
    await sees('The data of /a is saved', '#result')
    t.is(zk.existsSync('/a')?.version, 1)
  },
)

inChromium(
  'settings are checked by the validate of this process, or the dialog says that nothing does',
  async (t) => {
    const { zk, shared, text } = await scene(t)
    const validate = (value: unknown) => {
      if (typeof (value as { size: unknown }).size !== 'number') throw new Error('no size')
      return true
    }
    await (await shared.settings('pool', { initial: { size: 1 }, validate })).set({ size: 2 })
    await zk.create('/settings/other', '{}')
    const operator = await operate(t, shared, 'znodes?path=/settings/pool')
    const { press, fill, sees } = operator
    await press('Change data')
    await fill('dialog textarea', '{"size":"3"}')
    await press('Save')
    t.notRegex(await sees('was not saved: no size', 'dialog'), /Nothing checks/)
    t.is(text('/settings/pool'), '{"size":2}')
    await fill('dialog textarea', '{"size":3}')
    await press('Save')
    await sees('is saved', '#result')
    await operator.open('znodes?path=/settings/other')
    await press('Change data', '[data-key$=other]')
    await sees('Nothing checks this value', 'dialog')
  },
)

inChromium('a timed pause shows its end, and can be made permanent', async (t) => {
  const { ensemble, shared } = await scene(t)
  const queue = shared.queue('mails')
  await queue.pause({ duration: 2.5 * DAY_MS })
  const { press, sees, misses } = await operate(t, shared, 'overview')
  await sees('paused, resumes in 2 days', 'table')
  await press('Pause for good')
  await misses('resumes')
  await ensemble.advance(1000)
  t.true(await queue.isPaused())
})

inChromium(
  'a mistyped queue is not found, and the due schedule of a paused queue is paused',
  async (t) => {
    const { ensemble, shared } = await scene(t)
    const queue = shared.queue('mails')
    await queue.schedule('digest', '* * * * *', 1, { timeZone: 'Asia/Kolkata' })
    await queue.pause()
    await ensemble.advance(80_000)
    const operator = await operate(t, shared, 'queue?path=/queues/mials')
    t.notRegex(await operator.sees('The queue mials was not found', 'main'), /Pause|Waiting/)
    await operator.open('queue?path=/queues/mails&state=schedules')
    await operator.sees('paused', '.items')
    const shown = await operator.sees('digest', 'main')
    t.notRegex(shown, /overdue/)
    const [{ nextAt }] = (await queue.schedules()) as unknown as [{ nextAt: Date }]
    const time = new Date(nextAt.getTime() + 5.5 * 3_600_000).toISOString().slice(11, 19)
    t.true(shown.includes(time), shown)
  },
)

inChromium('a group of errors that has fallen apart is not shown as done', async (t) => {
  const { shared } = await scene(t)
  const queue = shared.queue('mails')
  queue.work((id) => Promise.reject(new Error(`no order ${String(id)}`)), { attempts: 1 })
  for (let id = 0; id < 11; id += 1) await queue.result(await queue.add(id)).catch(String)
  await queue.pause()
  const { press, sees } = await operate(t, shared, 'queue?path=/queues/mails&state=dead')
  await press('11 dead letters', '.errors a')
  await sees('Show all')
  await press('Retry', '.items button')
  await sees('Any rest of it is in the groups above')
  t.like(await queue.counts(), { dead: 10 })
})

inChromium('the counts of the overview add up while 1,500 jobs fail', async (t) => {
  const { ensemble, shared } = await scene(t)
  const queue = shared.queue('mails')
  await queue.addAll(Array.from({ length: 1500 }, () => ({ value: 'x'.repeat(200) })))
  const { page, sees, run } = await operate(t, shared, 'overview')
  await sees('1,500', 'table')
  const counts = `[...document.querySelectorAll('tbody td')].slice(1, 5)
    .map((one) => Number(one.textContent.replace(',', '')))`
  const fail = async () => {
    await new Promise((resolve) => shared.zk.clock.setTimer(100, () => resolve(undefined)))
    throw new Error('no')
  }
  queue.work(fail, { attempts: 2, concurrency: 50, retryDelay: 1000 })
  for (let dead = 0; dead < 1500;) {
    // The next refresh would discard this one, so the test waits until it has reset `inert`.
    await run('document.querySelector("#content").inert = true')
    const advancing = ensemble.advance(500)
    await run('document.dispatchEvent(new Event("visibilitychange"))')
    await sees('mails', 'table')
    const figures = (await page.until(counts)) as number[]
    t.is(
      figures.reduce((sum, one) => sum + one),
      1500,
    )
    dead = figures[3]!
    await advancing
  }
})

inChromium(
  'a limit of express-rate-limit is shown as a limit, and its key can be reset',
  async (t) => {
    const { shared } = await scene(t)
    const store = new RateLimitStore(shared, 'requests')
    const limiter = rateLimit({ store, limit: 1, windowMs: DAY_MS, keyGenerator: () => 'ann' })
    const app = express().use(limiter, (_, response) => void response.end())
    const status = async () => (await ask(app, '/')).status
    t.deepEqual([await status(), await status()], [200, 429])
    const { press, fill, sees } = await operate(t, shared, 'overview')
    await sees('/adapters/requests', '[aria-label=Limits]')
    await press('Look up a key')
    await fill('dialog input', 'ann')
    await press('Look up', 'dialog button')
    t.regex(await sees('The key ann is blocked', 'dialog'), /The limit is 1 point in 1 day/)
    await press('Reset this key')
    await sees('is reset', 'dialog')
    t.is(await status(), 200)
  },
)

inChromium('a search has further pages', async (t) => {
  const { zk } = await scene(t)
  const names = Array.from({ length: 101 }, (_, at) => `/${100 + at}`)
  await Promise.all(names.map((name) => zk.create(name, '{"limit":45}')))
  const { press, sees } = await operate(t, zk, `search?text=${encodeURIComponent('"limit": 45')}`)
  await sees('101 matches')
  await press('Next page', 'a')
  t.notRegex(await sees('/200', '.matches'), /\/199/)
})
