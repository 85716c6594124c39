// Error codes are part of the API, so the documentation must explain each.
import test from 'ava'
import { readFileSync } from 'node:fs'
import { ERRNO } from '../../../lib/core/protocol/error-code.js'
import { rootPath } from '../../support.js'

test('the page of the API lists every error code with its number', (t) => {
  const page = readFileSync(rootPath('docs/reference/api.md'), 'utf8')
  const listed = new Map<string, number>()
  for (const [, names = '', numbers = ''] of page.matchAll(
    /^\| ((?:`[A-Z_]+`(?:, )?)+) \| (−[−\d …]+) \|/gm,
  )) {
    const [first = 0, last = first] = numbers.replaceAll('−', '-').split(' … ').map(Number)
    const codes = names.split(', ').map((name) => name.slice(1, -1))
    // A row for several codes contains the first and the last number.
    t.is(codes.length, first - last + 1, names)
    for (const [index, code] of codes.entries()) listed.set(code, first - index)
  }
  t.deepEqual(Object.fromEntries(listed), { ...ERRNO })
})
