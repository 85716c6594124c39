/** The names and digests that are computed from ids and secrets. They must never change. */
import test from 'ava'
import { digestIdentity } from '../../../lib/app/api/auth.js'
import { znodeNameOf } from '../../../lib/recipes/common/named-paths.js'
import { recordPath } from '../../../lib/recipes/queue/schedules/schedule-format.js'
import { prove, seal } from '../../../lib/shell/tls/proofs.js'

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

test('the limit of a name of `open` counts its bytes after escaping', (t) => {
  for (const [text, name] of [
    [`${'日'.repeat(682)}é`, `${'日'.repeat(682)}é`],
    [`${'日'.repeat(682)}éx`, '%hLnvfnEmsb7Ft6yUwly0HFue6BWjsfHZ6C2qd1aJWIiY'],
    [`${'/'.repeat(682)}é`, `${'%2F'.repeat(682)}é`],
    ['/'.repeat(683), '%h-XA7YErBLB5MWI_iMN7oNEtMmoMSGcJX1dTww2V_-NY'],
  ] as const)
    t.is(znodeNameOf(text), name)
})

test('the escapes of a name begin and end at fixed characters', (t) => {
  for (const [text, name] of [
    ['.', '%2E'],
    ['...', '...'],
    ['\0\u001F ~\u007F', '%00%1F ~%7F'],
    ['\u009F\u00A0', '%9F\u00A0'],
    ['\uD7FF\uD800', '\uD7FF%uD800'],
    ['\uF8FF\uF900', '%uF8FF\uF900'],
    ['\uFFEF\uFFF0\uFFFF', '\uFFEF%uFFF0%uFFFF'],
  ] as const)
    t.is(znodeNameOf(text), name)
})

test('an ACL stores a fixed digest of a user and a password', (t) => {
  t.is(digestIdentity('joe', 'secret').id, 'joe:oesAybBun9icKJjQSTRN8OBueSc=')
  t.is(digestIdentity('jörg', '日:😀').id, 'jörg:f9vgr6gITGsWxfGCCZrbveVCu38=')
})

test('members prove their secret with fixed digests', (t) => {
  const [secret, hello] = [Buffer.from('secret'), Buffer.from('hello')]
  t.deepEqual(
    [seal(secret, hello), prove(secret, hello, Buffer.from('other'))].map((digest) =>
      Buffer.from(digest).toString('hex'),
    ),
    [
      'add0ed5b6de3dedec4169201d1c15cbc4674b9144bf0dc090bd96c659e786fdd',
      '0763da01e2fc46d802f401bb865d6f07f17875d06221c60dd4c1251b3bc4363a',
    ],
  )
})
