/** Commands and running processes refuse each other across the upgrade by restart. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { entryOf, hasUpgradeStep, otherThan, Service, test } from './service.js'

/** One command for each way to connect. */
const OF_ZNODES = [
  ['get', '/kept'],
  ['set', '/kept', 'changed'],
]
const OF_RECIPES = [['store', 'kept', 'set', 'a', '2']]

for (const release of ['old', 'new'] as const)
  test(`the ${otherThan(release)} commands change nothing at the ${release} primary`, async (t) => {
    const service = new Service(t)
    service.writeProgram(entryOf(release, 'index'))
    const { ask } = await service.start(release)
    const before = await ask()
    for (const args of [['reload'], ['reload', '--name', 'service'], ['scale', '2'], ['workers']]) {
      const ended = await service.command(otherThan(release), ...args, '--dir', service.data)
      t.like(ended, { code: 1, stdout: '' })
      t.true(hasUpgradeStep(ended.stderr), ended.stderr)
    }
    // A change that the primary had begun might not show yet. This one waits for it.
    t.like(await service.command(release, 'scale', '1', '--dir', service.data), { code: 0 })
    t.deepEqual(await ask(), before)
  })

test('a new command refuses an old gateway', async (t) => {
  const service = new Service(t)
  const { address } = await service.serve('old')
  const before = await service.contents('old', '--connect', address)
  for (const args of [...OF_ZNODES, ...OF_RECIPES]) {
    const { code, stderr } = await service.command('new', ...args, '--connect', address)
    t.is(code, 1)
    t.true(stderr.includes('INCOMPATIBLE_RELEASE') && hasUpgradeStep(stderr), stderr)
  }
  t.deepEqual(await service.contents('old', '--connect', address), before)
})

test('a new gateway refuses old commands for recipes, and takes those for znodes for ZooKeeper’s clients', async (t) => {
  const service = new Service(t)
  const { address } = await service.serve('new')
  const before = await service.contents('new', '--connect', address)
  for (const args of OF_RECIPES) {
    const { code, stderr } = await service.command('old', ...args, '--connect', address)
    t.is(code, 1)
    t.regex(stderr, /the server has refused this client/)
  }
  t.deepEqual(await service.contents('new', '--connect', address), before)
  for (const args of OF_ZNODES)
    t.like(await service.command('old', ...args, '--connect', address), { code: 0 })
})

/** One command for each way to use a directory. */
const OF_DIRECTORIES = [
  ...OF_ZNODES,
  ...OF_RECIPES,
  ['import', '/', 'export.jsonl'],
  ['status'],
  ['member', 'list'],
  ['backup', 'backup.db'],
  ['lock', '/lock', '--nonblock', '--start-replica', '--', 'true'],
]

for (const release of ['old', 'new'] as const)
  test(`the ${otherThan(release)} commands are refused in the directory of ${release} processes`, async (t) => {
    const service = new Service(t)
    const { address } = await service.serve(release)
    const before = await service.contents(release, '--connect', address)
    writeFileSync(join(service.root, 'export.jsonl'), before.join('\n').replace('/kept', '/other'))
    for (const [name = '', ...args] of OF_DIRECTORIES) {
      const { code, stderr } = await service.command(
        otherThan(release),
        name,
        '--dir',
        'data',
        ...args,
      )
      t.not(code, 0, name)
      if (release === 'old') t.true(code === 1 && hasUpgradeStep(stderr), `${name}: ${stderr}`)
    }
    t.false(existsSync(join(service.root, 'backup.db')))
    t.deepEqual(await service.contents(release, '--connect', address), before)
  })
