/**
 * A part of `npm run install-matrix`: Keyv's suite for storage adapters, which needs Vitest, and
 * Keyv 6.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { lendAddon } from './addon.js'
import { project, row, said } from './commands.js'

const START = `
import { mkdtempSync } from 'node:fs'
import * as test from 'vitest'
import { join } from 'vivarium'
import { KeyvStore } from 'vivarium/adapters/keyv'

const zk = await join({ dir: mkdtempSync('./data-'), sessionTimeout: 60_000 })
test.afterAll(() => zk.close())
`

/** Keyv's own suite for storage adapters. Its release is for Keyv 5. */
const KEYV_SUITE: string = `${START}
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import Keyv from 'keyv'

const store = () => new KeyvStore(zk, '/keyv')
keyvTestSuite(test, Keyv, store)
keyvIteratorTests(test, Keyv, store)
`

/** Keyv 6 drives an adapter through a bridge, with other keys and other times. */
const KEYV_6: string = `${START}
import Keyv from 'keyv6'

test.it('Keyv 6 keeps values, times and namespaces', async ({ expect }) => {
  const [a, b] = ['a', 'b'].map((namespace) => new Keyv({ store: new KeyvStore(zk, '/keyv'), namespace }))
  expect(await a.setMany([{ key: 'x', value: { n: 1 } }, { key: 'y', value: Buffer.of(1), ttl: 60_000 }])).toEqual([true, true])
  await b.set('x', 'other')
  await b.set('brief', 1, 20)
  expect(await a.getMany(['x', 'y', 'z'])).toEqual([{ n: 1 }, Buffer.of(1), undefined])
  expect(await a.deleteMany(['y', 'z'])).toEqual([true, false])
  await expect.poll(() => b.store.has('brief'), { timeout: 10_000 }).toBe(false)
  await a.clear()
  expect(await a.has('x')).toBe(false)
  const left = []
  for await (const entry of b.iterator()) left.push(entry)
  expect(left).toEqual([['x', 'other']])
})
`

/**
 * One test of the suite gives one store to two namespaces. The adapter refuses that
 * (see the doc comment of `KeyvStore`).
 */
const TITLES = '^(?!.*yield values from other namespaces)'

export async function checkKeyv(node: string, tarball: string): Promise<void> {
  const dir = project('keyv')
  const packages = [tarball, 'vitest@4', '@keyv/test-suite@2', 'keyv@5', 'keyv6@npm:keyv@6']
  // npm chooses the addon for the Node that runs it.
  const env = { PATH: `${dirname(node)}${delimiter}${process.env['PATH']}` }
  await said({ cwd: dir, env }, 'npm', 'install', '--ignore-scripts', ...packages)
  if (node === process.execPath) lendAddon(dir)
  for (const [name, root, text] of [
    ["Keyv 5: Keyv's suite for storage adapters", 'five', KEYV_SUITE],
    ['Keyv 6', 'six', KEYV_6],
  ] as const) {
    mkdirSync(join(dir, root))
    writeFileSync(join(dir, root, 'a.test.mjs'), text)
    const args = ['node_modules/vitest/vitest.mjs', 'run', `--root=${root}`, '-t', TITLES]
    await row(name, () => said(dir, node, ...args), /Tests +\d+ passed/)
  }
}
