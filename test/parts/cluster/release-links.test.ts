import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { isInside, otherCopyOf, realPathOf } from '../../../lib/cluster/release-links.js'
import { temporaryDirectory } from '../../support.js'

test('a folder with a file of the same name is another release only if a link shows it', (t) => {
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
