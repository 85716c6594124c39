// The views of processes, sessions and locks, with real processes that end or are suspended.
import type { ExecutionContext } from 'ava'
import { connect } from '../../../lib/client/index.js'
import { serve } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { temporaryDirectory } from '../../support.js'
import { kazoo, othersMissing } from '../../system/interop/contenders.js'
import { Remote, ensemble, sorted } from '../../system/remote.js'
import { inChromium, operate } from './operator.js'

const sessionTimeout = 120_000

/** The console runs in a further observer. */
async function watch(t: ExecutionContext, dir: string, size: number) {
  t.timeout(180_000)
  const zk = await join({ dir, size, sessionTimeout })
  t.teardown(() => zk.close({ timeout: 100 }))
  const operator = await operate(t, zk, 'ensemble')
  const row = async ({ id }: Remote, text: string) =>
    String(
      await operator.page.until(`[...document.querySelectorAll('tbody tr')].find((one) =>
        one.querySelector('b').textContent === '${id}' && one.textContent.includes('${text}'))?.innerText`),
    )
  return { zk, row, ...operator }
}

async function oneVoter(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const start = () => Remote.join(t, { dir, sessionTimeout })
  const [voter, observer, other] = [await start(), await start(), await start()]
  const operator = await watch(t, dir, 1)
  // The plot has a sample, so the console has seen all members.
  await operator.sees('at most')
  return { voter, observer, other, ...operator }
}

inChromium(
  'a process that was killed is shown as missing, or as ended if its vote is taken over',
  async (t) => {
    const { voter, observer, other, row } = await oneVoter(t)
    await observer.kill()
    t.regex(
      await row(observer, 'missing'),
      /Its process has ended, or is cut off. It was last seen/,
    )
    await voter.kill()
    t.regex(await row(voter, 'runs its replica'), /process has ended/)
    await row(other, 'up to date')
  },
)

inChromium(
  'every process stays in the table while an observer or the voter is suspended',
  async (t) => {
    const { voter, observer, other, row, page } = await oneVoter(t)
    await observer.call('create', '/a-lock', '', { ephemeral: true })
    observer.stop()
    t.regex(await row(observer, 'does not answer'), new RegExp(`pid ${observer.pid}`))
    voter.stop()
    await row(voter, 'does not answer')
    t.regex(await row(other, 'waits for a leader'), new RegExp(`pid ${other.pid}`))
    await row(observer, 'does not answer')
    t.is(await page.until('document.querySelectorAll("tbody tr").length'), 4)
  },
)

const withKazoo = othersMissing() === undefined ? inChromium : () => undefined

withKazoo(
  'three voters, a client and a lock of kazoo are shown, and linked with each other',
  async (t) => {
    const dir = temporaryDirectory(t)
    const [leader, follower] = await sorted(await ensemble(t, dir, { timeout: sessionTimeout }))
    const { zk, row, sees, press, open } = await watch(t, dir, 3)
    const gateway = await serve(zk.replica, { port: 0 })
    t.teardown(() => gateway.close())
    const address = `${gateway.address}:${gateway.port}`
    await kazoo(t, address)('lock', '/door')
    const client = await connect(address, { sessionTimeout: 40_000 })
    t.teardown(() => client.close())
    await new Lock(client, '/gate').acquire()
    const own = zk.replica.status().id
    await row(leader, `pid ${leader.pid}`)
    t.regex(await row(follower!, 'up to date'), /leader|voter/)

    await press('its sessions', 'tr:nth-child(4) a')
    t.regex(await sees('/door/', 'tbody tr'), new RegExp(`client of member ${own}`))
    t.notRegex(await sees('/gate/', 'tbody'), new RegExp(`pid ${leader.pid}`))
    await press(`member ${own}`, 'tbody a')
    await sees('this one', '[aria-current=true]')

    await open('recipes')
    for (const path of ['/door', '/gate'])
      t.regex(
        await sees(path, '.card.lock'),
        new RegExp(`Held by 1\\s+client of pid ${process.pid}`),
      )

    await open('ensemble')
    await leader.kill()
    t.regex(await row(leader, 'rocess has ended'), /missing|runs its replica/)
  },
)
