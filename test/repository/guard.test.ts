import { writeFileSync } from 'node:fs'
import { isRunning } from '../parts/cluster/support.js'
import { Child, eventually, rootPath, temporaryDirectory } from '../support.js'
import { onLinux } from '../systems.js'

onLinux(
  'a killed test leaves no process behind, including processes that its children started',
  async (t) => {
    const dir = temporaryDirectory(t)
    const path = `${dir}/program.mjs`
    // The first child ends at once, so its own child becomes an orphan.
    const orphan = `require('node:child_process').spawn('sleep', ['600'], { detached: true, stdio: 'ignore' })`
    writeFileSync(
      path,
      `import { execFileSync } from 'node:child_process'
     await import(${JSON.stringify(rootPath('dist/test/guard.js'))})
     const script = ${JSON.stringify(`const { pid } = ${orphan}; console.log(pid); process.exit()`)}
     process.stdout.write(execFileSync(process.execPath, ['-e', script]))
     setInterval(() => undefined, 1000)`,
    )
    const child = Child.start(t, path, [], { env: { VIVARIUM_TEST_RUN: '' } })
    await eventually('it has started one', () => child.lines.length > 0)
    const pid = Number(child.lines[0])
    t.true(isRunning(pid))
    await child.kill()
    await eventually('that has ended too', () => !isRunning(pid))
  },
)
