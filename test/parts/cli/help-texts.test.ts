// The help of each command, and the arguments that it accepts.
import { readFileSync } from 'node:fs'
import test from 'ava'
import { COMMANDS } from '../../../lib/cli/command-table.js'
import { commandHelp, filePathsOf, generalHelp, parseCommand } from '../../../lib/cli/command.js'
import type { Command, ParsedArgs } from '../../../lib/cli/command.js'
import { rootPath } from '../../support.js'

function commandOf(name: string): Command {
  return COMMANDS.find((command) => command.name === name)!
}

function parsed(line: string): ParsedArgs {
  const [name = '', ...args] = line.split(' ')
  return parseCommand(commandOf(name), args)
}

test('the help is that of the manual, which `npm run docs -- api` regenerates', (t) => {
  const manual = readFileSync(rootPath('docs/api/cli.md'), 'utf8').replaceAll('\r\n', '\n')
  const blocks = Array.from(manual.matchAll(/```text\n([^]*?)```/g), ([, text]) => text)
  const usages = COMMANDS.map((command) => {
    const [title, ...rest] = commandHelp(command).split('\n\n')
    t.is(title, `vivarium ${command.name}: ${command.summary}`)
    return rest.join('\n\n')
  })
  t.deepEqual([generalHelp(COMMANDS), ...usages], blocks)
})

test('a command accepts as many arguments as its usage shows', (t) => {
  const counts = [
    [0, 0, 'reload workers status recover revive top inspect'],
    [0, 1, 'serve ls console'],
    [1, 1, 'scale get stat rm watch backup restore'],
    [1, 2, 'create'],
    [2, 2, 'set'],
  ] as const
  for (const [least, most, names] of counts) {
    for (const name of names.split(' ')) {
      const parse = (count: number): ParsedArgs => parsed(name + ' x'.repeat(count))
      const refusal = (what: string): object => ({
        code: 'USAGE',
        message: new RegExp(`^${name}: too ${what} arguments, expected [^]+ ${name} --help\\)$`),
      })
      for (const count of [least, most]) t.is(parse(count).positionals.length, count)
      t.throws(() => parse(most + 1), refusal('many'))
      if (least > 0) t.throws(() => parse(least - 1), refusal('few'))
    }
  }
})

test('flags are booleans, texts or lists, and those of a program are left to it', (t) => {
  const rows = [
    ['get -h', { help: true }, []],
    ['lock -h', { help: true }, []],
    ['set -sv 3 /a b', { stat: true, version: '3' }, ['/a', 'b']],
    ['ls --auth a --auth b', { auth: ['a', 'b'] }, []],
    ['queue q --id a --id b --error c', { id: ['a', 'b'], error: ['c'] }, ['q']],
    ['lock /a -- ls --json', {}, ['/a', 'ls', '--json']],
    ['start app.js', {}, ['app.js']],
    ['start app.js -- -h', {}, ['app.js', '-h']],
  ] as const
  for (const [line, flags, positionals] of rows) t.deepEqual(parsed(line), { flags, positionals })
  for (const line of ['lock /a ls', 'lock -- /a ls', 'lock -h /a ls']) {
    t.throws(() => parsed(line), {
      message: 'lock: expected one path, then --, then the command (try vivarium lock --help)',
    })
  }
  t.throws(() => parsed('start a b'), {
    message: `start: expected ${commandOf('start').usage} (try vivarium start --help)`,
  })
})

test('files and directories are told from other arguments', (t) => {
  const rows = [
    ['get /a --dir d --tls-ca ca --encoding hex', ['ca', 'd']],
    ['backup file', ['file']],
    ['serve zoo', ['zoo']],
    ['import /a file', ['file']],
  ] as const
  for (const [line, paths] of rows)
    t.deepEqual(filePathsOf(commandOf(line.split(' ')[0]!), parsed(line)), [...paths])
})
