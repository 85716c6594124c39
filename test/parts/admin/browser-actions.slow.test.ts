// An action in the console hits what the operator saw, and happens once.
import { eventually } from '../../support.js'
import { inChromium, operate, scene } from './operator.js'

/** A button that has just changed ignores clicks. With this, the test decides when that ends. */
const OWN_CLOCK = 'window.now = 0, performance.now = () => now'

inChromium(
  'a draft replaces a znode that was created again only once its data is shown',
  async (t) => {
    const { zk, text } = await scene(t)
    await zk.create('/a', 'old')
    const { press, fill, sees } = await operate(t, zk, 'znodes?path=/a')
    await press('Change data')
    await fill('dialog textarea', 'mine')
    await zk.delete('/a')
    await zk.create('/a', 'of a colleague')
    await press('Save')
    await sees('was deleted and created again', 'dialog')
    await sees('of a colleague', 'dialog pre')
    t.is(text('/a'), 'of a colleague')
    await zk.setData('/a', 'newer')
    await press('Save')
    await sees('newer', 'dialog pre')
    await press('Save')
    await sees('The data of /a is saved', '#result')
    t.is(text('/a'), 'mine')
  },
)

inChromium('a deletion leaves the new ephemeral of another session alone', async (t) => {
  const { zk } = await scene(t)
  await zk.create('/a', '', { ephemeral: true })
  const { press, sees } = await operate(t, zk, 'znodes?path=/a')
  await press('Delete')
  await zk.delete('/a')
  await (await zk.replica.openSession()).create('/a', '', { ephemeral: true })
  await press('Delete', 'dialog button')
  await sees('A new one with the same path is left alone', 'dialog')
  t.truthy(zk.existsSync('/a'))
})

inChromium('a button stays under the pointer, and each notice names its queue', async (t) => {
  const { shared } = await scene(t)
  const [first, second] = [shared.queue('first'), shared.queue('second')]
  for (const queue of [first, second]) await queue.put(1, { delay: 86_400_000 })
  await first.pause()
  const { page, pointOf, sees, misses, run } = await operate(t, shared, 'overview')
  await run(OWN_CLOCK)
  const button = (name: string) => pointOf('', `[data-key="Pause /queues/${name}"]`)
  const isNear = (left: { y: number }, right: { y: number }) => Math.abs(left.y - right.y) <= 1
  // Each of these adds or removes a line above the table.
  for (const [name, before, result] of [
    ['second', 'Pause', 'paused'],
    ['second', 'Resume', 'resumed'],
    ['first', 'Resume', 'resumed'],
    ['first', 'Pause', 'paused'],
  ] as const) {
    const selector = `[data-key="Pause /queues/${name}"]:not([aria-busy])`
    await sees(before, selector)
    const point = await button(name)
    await run('now += 1000')
    await page.clickAt(point)
    await sees(`The queue ${name} is ${result}`, '#result')
    await misses(before, `[data-key="Pause /queues/${name}"]`)
    t.true(isNear(await button(name), point), `${before} ${name}`)
  }
  const point = await button('first')
  await shared.queue('a new queue').put(1, { delay: 86_400_000 })
  await sees('a new queue')
  t.true(isNear(await button('first'), point))
  t.deepEqual([await first.isPaused(), await second.isPaused()], [true, false])
})

inChromium('a click on Pause does not resume a queue that was paused just before', async (t) => {
  const { shared } = await scene(t)
  const queue = shared.queue('mails')
  await queue.put(1, { delay: 86_400_000 })
  const { page, pointOf, sees, run, requests } = await operate(t, shared, 'overview')
  await run(OWN_CLOCK)
  const point = await pointOf('Pause')
  await page.clickAt(point, 0)
  await queue.pause()
  await sees('Resume', 'button')
  await page.clickAt(point)
  t.true(await queue.isPaused())
  await run('now += 1000')
  await page.clickAt(point)
  await sees('is resumed', '#result')
  t.is(requests.filter((line) => line.startsWith('POST')).length, 1)
})

inChromium('a button looks busy for as long as it ignores clicks', async (t) => {
  const { shared } = await scene(t)
  const queue = shared.queue('mails')
  await queue.put(1, { name: 'Welcome' })
  const operator = await operate(t, shared, 'queue?path=/queues/mails&state=waiting&name=welcome')
  const { page, press, sees, misses } = operator
  operator.fail(/api\/deletion/, 'held')
  await press('Delete these')
  await queue.put(2, { name: 'Welcome' })
  await sees('2 waiting items')
  t.is(await page.until('String(document.querySelectorAll("[aria-busy]").length)'), '1')
  await eventually('the request arrives', () => operator.held.length > 0)
  operator.release()
  await sees('only items named Welcome', 'dialog')
  await press('Delete 1', 'dialog button')
  await sees('Deleted 1 waiting item', '#result')
  await misses('', '[aria-busy]')
})

inChromium(
  'a double click is one action, also if the page changes between its clicks',
  async (t) => {
    const { shared } = await scene(t)
    const queue = shared.queue('mails')
    for (const id of ['a', 'b']) await queue.put(1, { id, delay: 86_400_000 })
    const operator = await operate(t, shared, 'queue?path=/queues/mails&state=delayed')
    const { page, pointOf, sees, requests } = operator
    for (const [text, changed] of [
      ['Run now', '1 delayed item'],
      ['Pause', 'Resume'],
    ] as const) {
      const point = await pointOf(text)
      await page.clickAt(point)
      await sees(changed)
      await page.pressAt(point, 2)
    }
    await operator.press('Delete all')
    await sees('Delete 1 delayed item?', 'dialog')
    t.is(requests.filter((line) => line.startsWith('POST')).length, 2)
    t.deepEqual([(await queue.counts()).delayed, await queue.isPaused()], [1, true])
  },
)

inChromium('clicks during a delayed answer open one dialog, and Back closes it', async (t) => {
  const { zk, shared } = await scene(t)
  await zk.create('/a', 'old')
  const queue = shared.queue('mails')
  queue.work(() => Promise.reject(new Error('no')), { attempts: 1 })
  await queue.result(await queue.add(1)).catch(String)
  const operator = await operate(t, shared, 'overview')
  const { page, press, run, held } = operator
  for (const [view, button, slow] of [
    ['znodes?path=/a', 'Change data', /api\/data/],
    ['queue?path=/queues/mails&state=dead', 'Delete these', /api\/deletion/],
  ] as const) {
    await operator.open(view)
    operator.fail(slow, 'held')
    await press(button)
    await press(button)
    await eventually('the request arrives', () => held.length > 0)
    operator.heal()
    operator.release()
    await page.until('!!document.querySelector("dialog")')
    t.is(operator.requests.filter((line) => slow.test(line)).length, 1)
    await press('Delete', 'main button')
    t.is(await page.until('document.querySelectorAll("dialog").length'), 1)
    await run('history.back()')
    await page.until('!document.querySelector("dialog")')
  }
})

inChromium('the dialog for the token opens only once', async (t) => {
  const { zk } = await scene(t)
  const { page, run, sees, fill, press, requests } = await operate(t, zk, 'ensemble')
  await run('sessionStorage.clear()')
  await sees('Token', 'dialog')
  const count = requests.length
  await run('document.dispatchEvent(new Event("visibilitychange"))')
  await eventually('the page asks again', () => requests.length > count)
  await sees('Enter the token', 'main')
  t.is(await page.until('document.querySelectorAll("dialog").length'), 1)
  await fill('dialog input', 'key')
  await press('Continue')
  await sees('Writes a second')
})

inChromium('only the key that is shown can be reset', async (t) => {
  const { shared } = await scene(t)
  const limit = shared.limit('logins', { limit: 2, interval: 86_400_000 })
  for (const key of ['ann', 'bob', 'bob']) await limit.consume(key)
  const { press, fill, sees, misses } = await operate(t, shared, 'overview')
  await press('Look up a key')
  const lookUp = async (key: string, expected: string) => {
    await fill('dialog input', key)
    await misses('Reset', 'dialog')
    await press('Look up', 'dialog button:enabled')
    t.regex(await sees(expected, 'dialog'), /The limit is 2 points in 1 day/)
  }
  await lookUp('ann', 'The key ann has used 1 point.')
  await lookUp('nobody', 'does not know this key')
  await lookUp(' bob ', 'The key bob is blocked, and has used 2 points.')
  await press('Reset this key')
  await sees('The key bob is reset', 'dialog')
  t.deepEqual([(await limit.peek('ann')).remaining, (await limit.peek('bob')).remaining], [1, 2])
})

inChromium('a chosen file is shown as text that can be edited, or hides the text', async (t) => {
  const { zk, text } = await scene(t)
  await zk.create('/a', 'old')
  const { page, press, run, sees, misses } = await operate(t, zk, 'znodes?path=/a')
  const choose = async (content: string) => {
    await misses('', 'dialog, [aria-busy]')
    await press('Change data')
    await run(`((input, files) => {
      files.items.add(new File([${content}], 'data'))
      input.files = files.files
      input.dispatchEvent(new Event('change'))
    })(document.querySelector('dialog [type=file]'), new DataTransfer())`)
  }
  await choose('"from\\r\\na file"')
  await page.until('document.querySelector("textarea").value === "from\\na file"')
  await run('document.querySelector("textarea").focus()')
  await page.type(', and typed')
  await press('Save')
  await sees('and typed', 'main pre')
  t.is(text('/a'), 'from\r\na file, and typed')
  await choose('Uint8Array.of(255, 0)')
  await page.until('!document.querySelector("textarea").checkVisibility()')
  await press('Save')
  await sees('ff 00', 'main pre')
})
