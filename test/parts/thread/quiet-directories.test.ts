// The check of an idle replica's files may be skipped only while no file can have been swapped.
import { mkdirSync, renameSync, rmSync, statfsSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import anyTest from 'ava'
import type { ExecutionContext } from 'ava'
import { FILE_SYSTEMS } from '../../../lib/shell/directory/published-zxid.js'
import { QuietDirectories } from '../../../lib/shell/directory/quiet-directories.js'
import { temporaryDirectory } from '../../support.js'

const isLocal = process.platform === 'linux' && FILE_SYSTEMS.has(statfsSync(tmpdir()).type)
const test = isLocal ? anyTest : anyTest.skip

function start(t: ExecutionContext) {
  const root = temporaryDirectory(t)
  const at = (name: string): string => join(root, name)
  for (const name of ['data', 'sockets', 'other']) {
    mkdirSync(at(name))
    writeFileSync(at(`${name}/file`), '')
  }
  symlinkSync('data', at('link'))
  const quiet = new QuietDirectories([at('link'), at('sockets')])
  const isSkipped = (now: number): boolean => {
    if (quiet.check(now)) return true
    quiet.trust(now, at('data'))
    return false
  }
  return { at, isSkipped }
}

test('checks are skipped once a directory has settled, but not for ever', (t) => {
  const times = [0, 1000, 2000, 2200, 6000, 13_000, 13_200]
  t.deepEqual(times.filter(start(t).isSkipped), [2200, 6000, 13_200])
})

const CHANGES: Record<string, (at: (name: string) => string) => void> = {
  'a deleted file': (at) => rmSync(at('data/file')),
  'a swapped file': (at) => renameSync(at('other/file'), at('data/file')),
  'a deleted socket': (at) => rmSync(at('sockets/file')),
  'a deleted link': (at) => rmSync(at('link')),
  'a moved directory': (at) => renameSync(at('data'), at('moved')),
}
for (const [name, change] of Object.entries(CHANGES)) {
  test(`${name} is noticed at the next check`, async (t) => {
    const { at, isSkipped } = start(t)
    t.deepEqual([0, 2000, 2200].filter(isSkipped), [2200])
    await delay(1200)
    change(at)
    t.false(isSkipped(2400))
  })
}

test('no check is skipped if a file is a link, or the path leads elsewhere', (t) => {
  for (const name of ['data/file', 'link']) {
    const { at, isSkipped } = start(t)
    rmSync(at(name))
    symlinkSync(at('other'), at(name))
    t.deepEqual([0, 2000, 2200].filter(isSkipped), [])
  }
})
