/** Each row of the size table on a replica and on a client, with each character. */
import test from 'ava'
import { CHARACTERS, checkSizes } from './size-table.js'

test('the largest text of any characters survives every later step', (t) =>
  checkSizes(t, () => CHARACTERS))
