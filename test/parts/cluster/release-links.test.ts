import test from 'ava'
import { isInside } from '../../../lib/cluster/release-links.js'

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
