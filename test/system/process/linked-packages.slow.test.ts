/** A program whose packages are symbolic links, as with pnpm, can load them at any time. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { Child, rootPath, temporaryDirectory } from '../../support.js'

const PROGRAM = `import { join } from 'vivarium'
const zk = await join({ dir: 'data' })
console.log(import.meta.resolve('vivarium/gateway'))
await zk.close()
console.log(import.meta.resolve('vivarium/admin'))`

test('Node follows the link of a package after join and after close', async (t) => {
  const cwd = temporaryDirectory(t)
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(rootPath(), join(cwd, 'node_modules/vivarium'))
  writeFileSync(join(cwd, 'program.mjs'), PROGRAM)
  const child = Child.start(t, 'program.mjs', [], { cwd })
  await child.end()
  const real = ['gateway', 'admin'].map((name) => import.meta.resolve(`../../../module/${name}.js`))
  t.deepEqual(child.lines, real)
})
