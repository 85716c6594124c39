/** Each row of the size table on a client, with the first character. */
import test from 'ava'
import { CHARACTERS, checkSizes } from './size-table.js'

/** These also get a replica, and on a client the other characters. */
const MAIN_ROWS =
  /^(Queue\.(put|consume)|Store\.set|Shared\.(store|lock)|Topic\.publish|Coordinator\.create)\b/

test('the largest text that a call accepts survives every later step', (t) =>
  checkSizes(t, (kind, title) => {
    if (MAIN_ROWS.test(title)) return kind === 'client' ? CHARACTERS : CHARACTERS.slice(0, 1)
    return kind === 'client' ? CHARACTERS.slice(0, 1) : []
  }))
