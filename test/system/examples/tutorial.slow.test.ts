// The tutorial works as it is written: its files are saved, its commands are typed, and their
// output is compared. Two things differ: the port is a free one, and a link to this checkout stands
// for the installation.
import test from 'ava'
import { exec, spawnSync } from 'node:child_process'
import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Child, eventually, freePorts, rootPath, temporaryDirectory } from '../../support.js'

const MINUTES = 60_000
/**
 * These commands only look. A reader types slowly, so a test repeats them until the service has had
 * its time.
 */
const LOOK = /^curl -s \S+\/(price)?$|^(sleep \d+; )?tail /

const withCurl = spawnSync('curl', ['--version']).status === 0 ? test : test.skip

function install(dir: string): void {
  const { bin } = JSON.parse(readFileSync(rootPath('package.json'), 'utf8'))
  mkdirSync(join(dir, 'node_modules/.bin'), { recursive: true })
  symlinkSync(rootPath(), join(dir, 'node_modules/vivarium'))
  const command = `#!/bin/sh\nexec '${process.execPath}' '${rootPath(bin.vivarium)}' "$@"\n`
  writeFileSync(join(dir, 'node_modules/.bin/vivarium'), command, { mode: 0o755 })
  writeFileSync(join(dir, 'package.json'), '{ "type": "commonjs" }')
}

function withoutPidsAndTimes(output: string): string {
  return output.replaceAll(/process \d+/g, 'process N').replaceAll(/^\S+Z /gm, 'TIME ')
}

withCurl('the tutorial works as it is written', async (t) => {
  t.timeout(5 * MINUTES)
  const cwd = temporaryDirectory(t)
  install(cwd)
  const port = String(await freePorts(1))
  const page = readFileSync(rootPath('docs/guide/tutorial.md'), 'utf8').replaceAll('8080', port)
  const env = { ...process.env, NODE_ENV: '', NO_PROXY: '*', no_proxy: '*' }
  const shell = async (command: string): Promise<string> =>
    (await promisify(exec)(command, { cwd, env })).stdout
  let main: Child | undefined
  let killed: string | undefined

  async function type(command: string, expected: string): Promise<void> {
    if (command.startsWith('npx vivarium start')) {
      main = Child.start(t, rootPath('dist/module/cli.js'), command.split(' ').slice(2), {
        cwd,
        env,
      })
      return eventually(expected, () => main?.stderr.includes(expected) === true, 2 * MINUTES)
    }
    if (command.startsWith('kill -9'))
      killed = /process \d+ /.exec(await shell('tail -1 reports.log'))?.[0]
    let output = ''
    const isRight = async (): Promise<boolean> => {
      output = await shell(command).catch(String)
      const isOld = killed !== undefined && output.includes(killed)
      return !isOld && withoutPidsAndTimes(output) === withoutPidsAndTimes(expected)
    }
    const passed = LOOK.test(command)
      ? await eventually(command, isRight).then(
          () => true,
          () => false,
        )
      : await isRight()
    t.true(passed, `$ ${command}\n${output}${main?.stderr}`)
  }

  for (const [, kind, text = ''] of page.matchAll(/```(\w+)\n([^]*?)```/g)) {
    if (kind === 'js') appendFileSync(join(cwd, /^\/\/ ([\w.]+)/.exec(text)?.[1] ?? ''), text)
    if (kind !== 'console') continue
    for (const [, command = '', expected = ''] of text.matchAll(/^\$ (.*)\n((?:[^$].*\n)*)/gm))
      await type(command, expected.replaceAll('…', realpathSync(cwd)))
  }

  t.truthy(killed)
  main?.process.kill('SIGINT')
  const ended = await main?.end(MINUTES)
  t.is(ended?.code, 0)
  // A busy machine causes warnings about slow starts.
  t.notRegex(ended?.stderr ?? '', /Error/)
})
