/** Each script is a test: its expectations hold, and its trace equals the recorded one. */
import test from 'ava'
import { readScript, runScript, scriptNames } from './script.js'

for (const name of scriptNames()) {
  test(name.replace(/\.txt$/, '').replaceAll('-', ' '), (t) => {
    const text = readScript(name)
    const run = runScript(text)
    t.deepEqual(run.complaints, [])
    t.is(run.text, text, 'if the new trace is right: npm run long -- scripts --rewrite')
  })
}

test('every script begins with a comment that states its guarantee', (t) => {
  for (const name of scriptNames()) t.regex(readScript(name), /^# .{20,}\n/, name)
})

test('a script fails if an expectation does not hold', (t) => {
  const { complaints } = runScript(
    'formed 3\nexpect leader 1\nexpect not leader 3\nexpect leader 3\n',
  )
  t.deepEqual(complaints, [
    'expect leader 1: it is otherwise: leaders are [3]',
    'expect not leader 3: it is otherwise: leaders are [3]',
  ])
})

test('the same script gives the same trace', (t) => {
  const script = 'verbose\nreplicas 3\nstart 1 2 3\nsettle\nadvance 1000\nstate\n'
  t.is(runScript(script).text, runScript(script).text)
})

test('a script fails on an invalid command', (t) => {
  t.is(runScript('formed 3\ncrash 4\n').complaints.length, 1)
  t.is(runScript('formed 3\nsettle down\n').complaints.length, 1)
  t.is(runScript('jump\n').complaints.length, 1)
})
