// The service of `examples/reports/` in a real browser.
import test from 'ava'
import { isInstalled, Page } from '../../parts/admin/chromium.js'
import { Child, eventually, freePorts, rootPath, temporaryDirectory } from '../../support.js'

const inChromium = isInstalled ? test : test.skip
const element = (id: string): string => `document.querySelector('#${id}')`

inChromium('in Chromium a customer cancels an export, and gets a scheduled report', async (t) => {
  const env = { PORT: String(await freePorts(1)), VIVARIUM_DIR: temporaryDirectory(t) }
  const origin = `http://127.0.0.1:${env.PORT}`
  Child.start(t, rootPath('dist/examples/reports/service.js'), [], { env })
  await eventually('the service listens', () =>
    fetch(origin).then(
      ({ ok }) => ok,
      () => false,
    ),
  )
  const page = await Page.open(origin)
  t.teardown(() => page.close())
  const click = (id: string, condition: string): Promise<unknown> =>
    page.until(`${condition} && (${element(id)}.click(), true)`)
  const choose = (index: number): Promise<unknown> =>
    page.until(
      `${element('when')}.selectedIndex = ${index}, ${element('when')}.dispatchEvent(new Event('change'))`,
    )

  await click('export', "document.readyState === 'complete'")
  // On a busy machine an export can end before the click. The customer then starts another.
  const state = `${element('state')}.textContent`
  const cancel = `${element('progress')}.value > 0 && ${element('cancel')}.click()`
  const next = `${state} === 'Done.' ? ${element('export')}.click() : ${cancel}`
  await page.until(`${state}.includes('cancelled') || (${next}, false)`)

  await choose(1)
  await click('latest', `!${element('latest')}.hidden`)
  await choose(0)
  await page.until(`${element('latest')}.hidden && !${element('download')}.hidden`)
  t.is(await page.until(`${element('progress')}.value`), 1)
  const url = String(await page.until(`${element('download')}.href`))
  t.regex(await (await fetch(url)).text(), /^customer,month,orders\n(ada,\d+,\d+\n){12}$/)
  t.is((await fetch(url.replace('/ada/', '/bob/'))).status, 404)
  t.deepEqual(page.problems, [])
})
