/** The znode names that 0.7.0 has stored for ids and names. They must never change. */
import test from 'ava'
import { znodeNameOf } from '../../../lib/recipes/common/named-paths.js'
import { recordPath } from '../../../lib/recipes/queue/schedules/schedule-format.js'

test('an id is escaped, and hashed above 64 bytes', (t) => {
  for (const [id, name] of [
    ['', '%'],
    ['..', '%2E%2E'],
    ['a/b%c', 'a%2Fb%25c'],
    ['Ärger 😀', 'Ärger %uD83D%uDE00'],
    ['x'.repeat(64), 'x'.repeat(64)],
    ['x'.repeat(65), '%hlTfF_fEgSC99WNJentWD9SwCtOME6oFNsWM61WWu1-k'],
    ['日'.repeat(21), '日'.repeat(21)],
    ['日'.repeat(24), '%hvPUArZLIhRr8Gqh7lLby776JsckO1HgHs-AlQBOAOg8'],
    ['/'.repeat(22), '%h2pFofV022-AwLBeRaZ4jAB-3qLoKKDYLua8-7EmuvNQ'],
  ] as const)
    t.is(recordPath('/q', id), `/q/schedules/${name}`)
})

test('a name of `open` is hashed above 2,048 bytes', (t) => {
  for (const [text, name] of [
    ['x'.repeat(1024), 'x'.repeat(1024)],
    ['日'.repeat(682), '日'.repeat(682)],
    ['日'.repeat(683), '%h8LDthwFNs2oQdxJsR6-sYmm50yPZStcYYAQ3uzLS8Ws'],
  ] as const)
    t.is(znodeNameOf(text), name)
})
