// When a process of an instance may end.
import fs, { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { replaceExport } from './virtual-time.js'
import { Departure } from '../../../lib/shell/thread/departure.js'
import { errorWith } from '../../fake-process.js'
import { temporaryDirectory } from '../../support.js'

const MAIN_ID = 1

function departureOf(t: ExecutionContext, dir: string, id: number, host: object): Departure {
  const departure = new Departure(
    { dir, voterIds: [MAIN_ID] } as never,
    id,
    host as never,
    undefined,
  )
  t.teardown(() => departure.close())
  return departure
}

test('the last process waits for its hand-over, also if an earlier one has left its file', async (t) => {
  const dir = temporaryDirectory(t)
  writeFileSync(join(dir, 'left'), '')
  let finish = () => {}
  const departure = departureOf(t, dir, MAIN_ID, {
    status: { established: true, voters: [MAIN_ID] },
    instance: { leave: () => new Promise<void>((resolve) => (finish = resolve)) },
  })
  const leaving = departure.leave()
  t.false(departure.isFree)
  finish()
  await leaving
  t.true(departure.isFree)
})

test('a hand-over is recorded as done only if the replica has not closed meanwhile', async (t) => {
  for (const isClosed of [false, true]) {
    const dir = temporaryDirectory(t)
    const departure = departureOf(t, dir, MAIN_ID, { instance: { leave: async () => {} } })
    const leaving = departure.leave()
    if (isClosed) departure.close()
    await leaving
    t.is(existsSync(join(dir, 'left')), !isClosed)
  }
})

test('a worker waits for the hand-over of the main slot only if a leader has served it', (t) => {
  for (const established of [true, false]) {
    const status = { established, voters: [MAIN_ID] }
    const departure = departureOf(t, temporaryDirectory(t), 2, { status })
    void departure.leave()
    t.is(departure.isFree, !established)
  }
})

test.serial('the vote is handed over although a listing of the directory has failed', async (t) => {
  const dir = temporaryDirectory(t)
  const { readdirSync } = fs
  const errors = [errorWith('EMFILE')]
  replaceExport(t, fs, 'readdirSync', (...args: Parameters<typeof readdirSync>) => {
    if (errors.length > 0) throw errors.pop()
    return readdirSync(...args)
  })
  await departureOf(t, dir, MAIN_ID, { instance: { leave: async () => {} } }).leave()
  t.true(existsSync(join(dir, 'left')))
})
