// The parsers of zoo.cfg and of login files return what was written, and refuse everything else
// with a short message.
import test, { type ExecutionContext } from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { Failure } from '../../../lib/cli/failure.js'
import { parseLoginFile } from '../../../lib/cli/serve/login-file.js'
import { parseProperties } from '../../../lib/cli/serve/properties.js'
import { parseZooCfg } from '../../../lib/cli/serve/zoo-cfg.js'
import { IS_THOROUGH } from '../../thorough.js'

const ROUNDS = IS_THOROUGH ? 50_000 : 500
const MODULE = 'org.apache.zookeeper.server.auth.DigestLoginModule'
const LOGIN = `Server {\n  ${MODULE} required /* users */\n  user_a="hunter2" user_b='x';\n};\n`
const ZOO_CFG = `dataDir=/d\nclientPort=1\ninitLimit=1\nsyncLimit=1\nserver.1=[::1]:1:2:observer;a:3
server.2=b:4:5|c:6:7\nsecureClientPort=2\nssl.keyStore.password=hunter2\nenforce.auth.enabled=false\n`
const PIECES = [
  ...Array.from('\\\n\r\t\f =:#!;{}"\'/*$[]|.,-u0aé\ufeff\u2028\0\ud800'),
  ...'\\u \\\n /* */ __proto__ server. user_ 99999999999999999999'.split(' '),
]
const BREAKS = ['\n', '\r\n', '\r']

const parseConfig = (text: string): unknown => parseZooCfg(text, () => text)
const parseLogin = (text: string): unknown => parseLoginFile(text, 'Server')

function textOf(random: Random, piecesMax: number): string {
  return Array.from({ length: random.integer(piecesMax) }, () => random.pick(PIECES)).join('')
}

function mutated(random: Random, text: string): string {
  const at = random.integer(text.length + 1)
  const result = text.slice(0, at) + textOf(random, 4) + text.slice(at + random.integer(4))
  return random.chance(0.5) ? mutated(random, result) : result
}

/** @returns The message of the refusal; `undefined` if the text is accepted. */
function refusalOf(
  t: ExecutionContext,
  parse: (text: string) => unknown,
  text: string,
): string | undefined {
  try {
    parse(text)
    return undefined
  } catch (error) {
    if (error instanceof Failure && error.message.length < 10_000) return error.message
    return t.fail(`${String(error).slice(0, 200)} for ${JSON.stringify(text.slice(0, 500))}`)
  }
}

test('any properties are read as they were written', (t) => {
  const random = new Random(1)
  const write = (text: string): string => {
    return text.replaceAll(/[^]/g, (unit) => {
      const isPlain = /[^\\\s=:#!]/.test(unit) && random.chance(0.8)
      const escape = /[\\ =:#!]/.test(unit)
        ? `\\${unit}`
        : `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
      return (isPlain ? unit : escape) + (random.chance(0.1) ? `\\${random.pick(BREAKS)} \t` : '')
    })
  }
  for (let round = 0; round < ROUNDS; round += 1) {
    const pairs = [1, 2].map((number) => [`${textOf(random, 5)}${number}`, `${textOf(random, 8)}.`])
    // A key does not end with a continued line, because a blank after it would be no separator.
    const lines = pairs.map(([key = '', value = '']) => {
      return (
        write(key.slice(0, -1)) + key.slice(-1) + random.pick(['=', ' : ', '\t']) + write(value)
      )
    })
    const text = lines.join(`${random.pick(BREAKS)}\n# \\${random.pick(BREAKS)}`)
    const found = parseProperties(text).map(({ key, value }) => [key, value])
    t.is(JSON.stringify(found), JSON.stringify(pairs), text)
  }
})

test('any passwords of a login file are read as they were written', (t) => {
  const random = new Random(2)
  const gap = (): string => random.pick([' ', '\t', '\r', ' /* ";\n*/', ' // "\r\n', ' /**/ '])
  for (let round = 0; round < ROUNDS; round += 1) {
    const password = textOf(random, 8).replaceAll('$', '')
    const quoted = password
      .replaceAll(/["\\]/g, '\\$&')
      .replaceAll('\n', '\\n')
      .replaceAll('\r', '\\r')
    const words = [
      'Server',
      '{',
      MODULE,
      'required',
      'user___proto__',
      '=',
      `"${quoted}"`,
      ';',
      '}',
      ';',
    ]
    const text = words.map((word) => word + gap()).join('')
    const [entry] = Object.entries(parseLoginFile(text, 'Server'))
    t.is(entry?.join('='), `__proto__=${password}`, text)
  }
})

test('a damaged file is read or refused, and a refusal of a login file shows no password', (t) => {
  const random = new Random(3)
  let refused = 0
  for (let round = 0; round < ROUNDS; round += 1) {
    const text = mutated(random, LOGIN)
    const messages = [
      refusalOf(t, parseLogin, text),
      refusalOf(t, parseConfig, mutated(random, ZOO_CFG)),
    ]
    if (messages[0]?.includes('hunter2') === true) t.fail(`${messages[0]} for ${text}`)
    refused += messages.filter((message) => message !== undefined).length
  }
  t.true(refused > ROUNDS / 2 && refused < 2 * ROUNDS, `${refused} were refused`)
})

// A parser with quadratic time needs many minutes for one of these texts, and so meets the timeout
// of the run.
test('a long repetition of any piece is read or refused in linear time', (t) => {
  const modules = Array.from({ length: 20_000 }, (_, id) => `${MODULE} required user_${id}=a;`)
  t.is(Object.keys(parseLoginFile(`Server {${modules.join('')}};`, 'Server')).length, 20_000)
  const bytes = IS_THOROUGH ? 4 * 2 ** 20 : 600_000
  for (const piece of [...PIECES, '/* \n']) {
    const long = piece.repeat(bytes / piece.length)
    refusalOf(t, parseConfig, `${ZOO_CFG}tickTime=${long}x`)
    for (const start of ['', '"']) refusalOf(t, parseLogin, `Server { ${start}${long} x`)
  }
})
