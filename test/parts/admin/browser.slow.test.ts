// The console's page in a real browser. Skipped where Chromium is not installed: apt-get install
// chromium.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { admin } from '../../../lib/admin/index.js'
import { open } from '../../../lib/index.js'
import { Lock, Queue } from '../../../lib/recipes/index.js'
import { world } from '../testing/support.js'
import { isInstalled, Page } from './chromium.js'

const inChromium = isInstalled ? test : test.skip

async function openConsole(t: ExecutionContext, zk: Parameters<typeof admin>[0], view: string) {
  const handler = admin(zk, { write: true, token: 'a&b' })
  const server = createServer(handler).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  const page = await Page.open(`${origin}#token=a%26b`)
  t.teardown(async () => {
    await page.close()
    handler.close()
    server.close()
    server.closeAllConnections()
  })
  // The page takes the token out of its address.
  await page.until(`location.hash === '#overview'`)
  await page.until(`location.hash = ${JSON.stringify(view)}`)
  return { page, origin }
}

inChromium(
  'in Chromium the console shows members, recipes, and sessions page by page',
  async (t) => {
    const zk = await (await world(t, { size: 1 })).join(1)
    await new Queue(zk, '/mails').put('a')
    for (let number = 0; number <= 100; number += 1)
      await (await zk.replica.openSession()).create(`/owned-${number}`, '', { ephemeral: true })
    const { page } = await openConsole(t, zk, 'ensemble')
    const shows = (text: string) =>
      page.until(`/${text}/i.test(document.querySelector('main').textContent)`)
    await shows('lead')
    await page.until('location.hash = "#recipes"')
    await shows('mails')
    await page.until('location.hash = "#sessions?owners=1&member=1"')
    await page.until(
      `document.querySelector('[data-key="Next page"]')?.click() ?? location.hash.includes('after')`,
    )
    await shows('First page')
    t.regex(String(await page.until('location.hash')), /owners=1&member=1&after=/)
    t.is(await page.until('document.querySelectorAll("main tbody tr").length'), 1)
    t.deepEqual(page.problems, [])
  },
)

inChromium(
  'in Chromium the console escapes HTML in names and data, checks JSON, and retries a dead letter',
  async (t) => {
    const zk = await (await world(t, { size: 1 })).join(1)
    const name = '<img src=x onerror=hit()><script>hit()<'
    await zk.create(`/${name}`, '<script>hit()</script>')
    const { page, origin } = await openConsole(
      t,
      zk,
      `znodes?path=${encodeURIComponent(`/${name}`)}`,
    )

    t.is(await page.until('document.querySelector("pre")?.textContent'), '<script>hit()</script>')
    t.is(await page.until('document.title'), `/${name} – Vivarium`)
    t.true(await page.until('document.querySelectorAll("main img, main script").length === 0'))

    // The skip link moves the focus and keeps the view.
    await page.until(
      '(document.querySelector(".skip").click(), document.activeElement.id === "main")',
    )
    t.regex(String(await page.until('location.hash')), /^#znodes/)

    const press = (text: string): string =>
      `[...document.querySelectorAll('button')].some((one) => one.textContent === '${text}' && (one.click(), true))`
    await page.until(press('Change data'))
    await page.until('document.querySelector("dialog textarea").value = "typed"')
    await page.until(press('Save'))
    await page.until('document.querySelector("pre")?.textContent === "typed"')
    t.is(zk.getDataSync(`/${name}`, { encoding: 'utf8' }).data, 'typed')

    // Invalid JSON replaces valid JSON only on request.
    await zk.setData(`/${name}`, '[1]')
    await page.until('document.querySelector("pre")?.textContent.startsWith("[")')
    await page.until(press('Change data'))
    await page.until('document.querySelector("dialog textarea").value = "[1,]"')
    await page.until(press('Save'))
    await page.until('document.querySelector("dialog .problem").textContent.includes("Not saved")')
    t.is(zk.getDataSync(`/${name}`, { encoding: 'utf8' }).data, '[1]')
    await page.until('document.querySelector("dialog [type=checkbox]").checked = true')
    await page.until(press('Save'))
    await page.until('document.querySelector("pre")?.textContent === "[1,]"')

    const queue = new Queue(zk, '/mails')
    await queue.put(name, { id: name, key: '' })
    await (await queue.takeLocked()).bury(new Error(`\u202E${name}`))
    await page.until('location.hash = "#overview"')
    await page.until('(document.querySelector(".attention a").click(), true)')
    t.is(
      await page.until('document.querySelector(".items .problem")?.textContent'),
      `\u202E${name}`,
    )
    t.is(await page.until('document.querySelector(".items [data-code]").dataset.code'), 'U+202E')
    const texts = (selector: string): Promise<unknown> =>
      page.until(`[...document.querySelectorAll('${selector}')].map((one) => one.textContent)`)
    t.deepEqual(await texts('.items bdi'), [name, '""'])
    t.deepEqual(await texts('.tabs .figure'), ['0', '0', '0', '1'])
    t.deepEqual(page.problems, [])

    // The retry is refused while another item has the id.
    await queue.put('other', { id: name })
    await page.until(press('Retry'))
    await page.until('document.querySelector("#result").textContent.includes("this id")')
    t.regex(page.problems.splice(0).join(), /status of 409/)
    await queue.cancel(name)
    await page.until(press('Retry all'))
    t.deepEqual(await texts('dialog h2'), ['Retry 1 dead letter?'])
    await page.until(press('Retry 1'))
    await page.until('document.querySelector(".items") === null')
    await page.until('(document.querySelector(".tabs a").click(), true)')
    t.is(await page.until('document.querySelector(".items .payload:last-child").textContent'), name)
    await page.until('location.hash = "#search?text=ONERROR"')
    t.is(await page.until('document.querySelector("mark")?.textContent'), 'onerror')
    await page.until(`(document.querySelector('.matches a[href^="#queue"]').click(), true)`)
    t.is(await page.until('document.querySelector(".items bdi")?.textContent'), name)

    // The znodes of a queue are not deleted without a warning.
    await new Queue(zk, '/unchanged').put('a value')
    await page.until('location.hash = "#znodes?path=/unchanged&filter=segment"')
    await page.until('document.querySelector(".list")?.textContent.includes("values of jobs")')
    await page.until('(document.querySelector(".list a").click(), true)')
    await page.until(
      'document.querySelector("main").textContent.includes("of the queue /unchanged")',
    )
    await page.until(press('Delete'))
    await page.until('document.querySelector("dialog").textContent.includes("loses that data")')
    await page.until(press('Cancel'))

    // The question lists the errors, and one that arrives before the answer stays.
    await queue.clear('waiting')
    const bury = async (error: string): Promise<void> => {
      await queue.put('')
      await (await queue.takeLocked()).bury(new Error(error))
    }
    for (const error of ['exit 1', 'exit 137', 'exit 1']) await bury(error)
    await page.until('location.hash = "#queue?path=/mails&state=dead"')
    await page.until(press('Delete all'))
    await page.until('document.querySelector(".doomed") !== null')
    t.deepEqual(await texts('.doomed li'), ['2 ×exit 1', '1 ×exit 137'])
    await bury('exit 2')
    await page.until(press('Delete 3'))
    await page.until('document.querySelectorAll(".items li").length === 1')
    t.deepEqual(await texts('.items .problem'), ['exit 2'])

    // Results, progress and the ids of schedules stay text, too.
    await queue.schedule(name, { every: 5_400_000 }, '')
    await page.until('location.hash = "#queue?path=/mails&state=schedules"')
    await page.until('document.querySelector(".items").textContent.includes("every 90 min")')
    t.deepEqual(await texts('.items bdi'), [name])
    await page.until(press('Remove'))
    await page.until('(document.querySelector("dialog .danger").click(), true)')
    await page.until('document.querySelector(".items") === null')
    await queue.put('')
    const running = await queue.takeLocked()
    await page.until('location.hash = "#queue?path=/mails&state=running"')
    await page.until(press('Cancel job'))
    await page.until(press('Abort and delete'))
    await page.until('document.querySelector(".items") === null')
    t.true(running.signal.aborted)
    void queue
      .withResults()
      .consume((_, item) => (item.progress(name), name), { keepCompleted: { count: 1 } })
    await queue.put('')
    await page.until('location.hash = "#queue?path=/mails&state=completed"')
    await page.until('document.querySelector(".items") !== null')
    t.deepEqual(await texts('.items .payload:has(b)'), [`progress: "${name}"`, `result: "${name}"`])

    t.deepEqual(page.problems, [])
    const elsewhere = page.requests.filter((url) => !url.startsWith(origin))
    t.deepEqual(
      elsewhere.filter((url) => !url.startsWith('data:')),
      [],
    )
  },
)

inChromium(
  'in Chromium the console shows one session and one recipe, looks up keys, and acts on the overview',
  async (t) => {
    const zk = await (await world(t, { size: 1 })).join(1)
    const shared = await open({ session: zk })
    const limit = shared.limit('logins', { limit: 5, interval: 3_600_000 })
    await limit.consume('joe')
    await shared.store('users').set('joe', 'a stored value')
    await shared.queue('mails').put(1)
    shared.schedule('yearly', '0 0 1 1 *', () => undefined)
    await new Lock(zk, '/door').acquire()
    const { page } = await openConsole(t, zk, `sessions?id=${zk.id}`)
    const shows = (text: string) => page.until(`document.body.textContent.includes('${text}')`)
    const click = (selector: string) =>
      page.until(`(document.querySelector('${selector}').click(), true)`)
    const lookUp = async (key: string): Promise<void> => {
      await click(`[data-key="Look up a key ${key}"]`)
      await page.until('document.querySelector("dialog input").value = "joe"')
      await click('dialog .main')
    }
    await shows('It belongs to member 1')
    await page.until('location.hash = "#recipes?path=/door"')
    await shows('Held by 1')

    await page.until('location.hash = "#overview"')
    await click('[data-key="Pause /queues/mails"]')
    await shows('The queue mails is paused')
    await click('[data-key="Run now /schedules/yearly"]')
    await click('dialog .main')
    await shows('A run of yearly has begun')
    await lookUp('store /stores/users')
    await shows('a stored value')
    await click('dialog [type=button]')
    await page.until('document.querySelector("dialog") === null')
    await lookUp('limit /limits/logins')
    await shows('The key joe has used 1 point')
    await click('dialog .danger')
    await shows('The key joe is reset')
    t.deepEqual(page.problems, [])
  },
)

inChromium(
  'in Chromium names stay text, and a bulk action changes only the jobs that the name filter shows',
  async (t) => {
    const zk = await (await world(t, { size: 1 })).join(1)
    const queue = new Queue(zk, '/mails')
    const odd = '<img src=x onerror=hit()> '
    const shown = JSON.stringify(odd)
    for (const name of [odd, 'welcome', undefined]) {
      await queue.put('', { name })
      await (await queue.takeLocked()).bury(new Error('no'))
    }
    for (const name of ['welcome', 'welcom', undefined]) await queue.put('', { name })
    for (let count = 0; count < 26; count += 1) await queue.put('', { name: odd })
    for (const name of [odd, 'welcome'])
      await queue.schedule(`${name.length}`, { every: 3_600_000 }, '', { name })
    const { page } = await openConsole(t, zk, 'queue?path=/mails&state=waiting')
    const shows = (selector: string, text: string) =>
      page.until(
        `[...document.querySelectorAll('${selector}')].some((one) => one.textContent.includes(${JSON.stringify(text)}))`,
      )
    const press = (text: string, selector = 'button') =>
      page.until(
        `[...document.querySelectorAll('${selector}')].some((one) => one.textContent.startsWith('${text}') && !one.closest('[inert]') && (one.click(), true))`,
      )
    const texts = () =>
      page.until(`[...document.querySelectorAll('.items bdi')].map((one) => one.textContent)`)
    await shows('h2', '29 waiting items')
    t.like(await texts(), ['welcome', 'welcom', shown])

    await page.until(
      `document.querySelector('[aria-label*=name]').value = ${JSON.stringify(shown)}`,
    )
    await press('Filter')
    await press('Next', '#content:has(h2 bdi) a')
    await shows('h2', `26–26 of 26 waiting items named ${shown}`)
    await press('Delete these')
    await shows('dialog', `only items named ${shown}`)
    await press('Delete 26')
    await shows('.empty', `No item named ${shown} is waiting`)
    t.like(await queue.counts(), { waiting: 3, dead: 3 })

    await press('Dead', '.tabs a')
    await shows('h2', '1 dead letter named')
    await press('Retry these', '.errors li button')
    await press('Retry 1')
    await shows('.empty', 'is dead')
    t.like(await queue.deadLetters(), [{ name: 'welcome' }, { name: undefined }])

    await press('Schedules', '.tabs a')
    await shows('h2', '1 schedule named')
    t.deepEqual(await texts(), [`${odd.length}`, shown])
    await page.until('location.hash = "#search?text=welcom"')
    await shows('.matches a', '/mails#')
    t.deepEqual(page.problems, [])
  },
)

/** Opens a console with long names and with problems. `show` opens one of the `views`. */
async function troubledConsole(t: ExecutionContext) {
  const ensemble = await world(t, { size: 1 })
  const zk = await ensemble.join(1, { resume: true })
  const shared = await open({ session: zk, onError: () => undefined })
  const long = 'customer_notifications_of_the_european_region'
  const fail = (): never => {
    throw new Error(`no_such_table_${long}`)
  }
  shared.schedule('report', '* * * * *', fail, { timeZone: 'America/Argentina/Buenos_Aires' })
  shared.queue('mails').work(() => undefined)
  const queue = shared.queue(long)
  queue.work((value) => value === 'good' || fail(), { attempts: 1, keepCompleted: { count: 5 } })
  for (const value of ['good', 'bad']) await queue.put(value, { id: `${value}_${long}` })
  await queue.put('later', { delay: 3_600_000, key: long, name: long })
  await queue.schedule(long, { every: 3_600_000 }, 'good')
  await shared.store(long).set(long, 1)
  await shared.limit(long, { limit: 3, interval: 600_000 }).consume(long)
  shared.shards(long, 4, () => undefined)
  await new Lock(zk, `/${long}`).acquire()
  await ensemble.advance(130_000)
  const { page } = await openConsole(t, zk, 'overview')
  const states = ['dead', 'delayed', 'completed', 'schedules']
  const views = [
    'recipes',
    'overview',
    'recipes?path=/schedules/report',
    `recipes?path=/${long}`,
    'queue?path=/queues/mails',
    ...states.map((state) => `queue?path=${queue.path}&state=${state}`),
    `queue?path=${queue.path}&state=delayed&name=${long}`,
    'ensemble',
    'znodes',
    `znodes?path=${queue.path}`,
    'sessions',
    `sessions?id=${zk.id}`,
    'search?text=customer',
  ]
  const show = async (view: string): Promise<void> => {
    await page.until('document.querySelector("#content > *")?.classList.add("former") ?? true')
    await page.until(`location.hash = ${JSON.stringify(view)}`)
    await page.until(
      '!!document.querySelector("#content:not([inert]) > :first-child:not(.former)")',
    )
  }
  return { page, views, show }
}

inChromium('in Chromium no view of the console overflows, on a phone or a desktop', async (t) => {
  const { page, views, show } = await troubledConsole(t)
  const overflowing = `[...document.querySelectorAll('html, .panel, .tile')]
    .filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.className || 'page')`
  const found: string[] = []
  for (const view of views) {
    await show(view)
    for (const width of [360, 1280]) {
      await page.resize(width, 800)
      for (const name of (await page.until(overflowing)) as string[])
        found.push(`${view} at ${width} px: ${name}`)
    }
  }
  t.deepEqual(found, [])
  t.deepEqual(page.problems, [])
})

inChromium('in Chromium only a good state is green, and no name of a failure', async (t) => {
  const { page, views, show } = await troubledConsole(t)
  const green = `[...document.querySelectorAll('main :not(.good)')].filter((one) => {
    const { color, stroke, borderLeftColor } = getComputedStyle(one)
    return [color, stroke, borderLeftColor].some((text) => {
      const [red, green, blue] = (text.match(/\\d+/g) ?? []).map(Number)
      return green > Math.max(red, blue) + 20
    })
  }).map((one) => one.textContent)`
  for (const view of views) {
    await show(view)
    t.deepEqual(await page.until(green), [], view)
  }
})
