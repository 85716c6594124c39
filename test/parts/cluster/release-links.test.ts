import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { isInside, otherCopyOf, realPathOf } from '../../../lib/cluster/release-links.js'
import { temporaryDirectory } from '../../support.js'

test('a folder with the same file is another release only by a link or its parent’s name', (t) => {
  const root = join(realPathOf(temporaryDirectory(t)), 'apps')
  const [own, other] = ['a', 'b'].map((name) => {
    mkdirSync(join(root, name), { recursive: true })
    writeFileSync(join(root, name, 'index.js'), '')
    return join(root, name, 'index.js')
  })
  t.is(otherCopyOf(own!, join(root, 'b')), undefined)
  symlinkSync(join(root, 'b'), join(root, 'live'), 'junction')
  t.is(otherCopyOf(own!, join(root, 'b')), other)
  t.is(otherCopyOf(own!, join(root, 'a')), undefined)
  const releases = join(root, '../releases')
  rmSync(join(root, 'live'))
  renameSync(root, releases)
  t.truthy(otherCopyOf(join(releases, 'a/index.js'), join(releases, 'b')))
})

test('a path is inside a folder by its components, and not by its text', (t) => {
  const paths = [
    '/srv/app',
    '/srv/app/data',
    '/srv/app/..data',
    '/srv/app-data',
    '/srv',
    '/srv/app/../x',
  ]
  t.deepEqual(
    paths.filter((path) => isInside('/srv/app', path)),
    paths.slice(0, 3),
  )
})
