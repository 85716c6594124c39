// The warnings that the manual quotes fit the code.
import test from 'ava'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { readPage, root } from './pages.js'

const TROUBLESHOOTING = 'docs/guide/troubleshooting.md'

const COMMENT = /^ *(?:\/\/.*|\/\*\*[^]*?\*\/)/gm

const SOURCES = readdirSync(join(root, 'lib'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => ({ name, code: readPage(join('lib', name)).replaceAll(COMMENT, '') }))

/**
 * The messages in the first column of a table, or in bold at the start of a list item. Each is a
 * list of its fixed parts.
 */
function messagesIn(text: string): string[][] {
  const leads = text.matchAll(/^\| (.*?) \||^- \*\*(.*?)\*\*/gm)
  const cells = Array.from(leads, ([, cell, bold]) => cell ?? bold ?? '')
  const quoted = cells.flatMap((cell) => cell.split('`').filter((_, index) => index % 2 === 1))
  return quoted
    .filter((each) => each.includes(' '))
    .map((message) => message.split('…').map((part) => part.trim()))
}

const MESSAGES = [
  readPage(TROUBLESHOOTING),
  /^## Warnings$[^]*?^## /m.exec(readPage('docs/running/faults.md'))?.[0] ?? '',
  readPage('docs/running/archive.md').split('may emit these warnings:')[1] ?? '',
].flatMap(messagesIn)

const hasMessage = (code: string, parts: readonly string[]): boolean =>
  parts.every((part) => code.includes(part))

test('each message that the manual quotes is in the code', (t) => {
  t.true(MESSAGES.length > 40)
  t.deepEqual(
    MESSAGES.filter((parts) => !SOURCES.some(({ code }) => hasMessage(code, parts))),
    [],
  )
})

test('the manual quotes a message of each file that words a warning', (t) => {
  const wordsWarning = /(?:warn|warnOnce|emitWarning)(?:\?\.)?\(\s*[`']/
  const warning = SOURCES.filter(({ code }) => wordsWarning.test(code))
  t.true(warning.length > 20)
  t.deepEqual(
    warning
      .filter(({ code }) => !MESSAGES.some((parts) => hasMessage(code, parts)))
      .map(({ name }) => name),
    [],
  )
})
