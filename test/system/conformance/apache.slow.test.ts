// Checks ZooKeeper's rules with `connect` at Apache ZooKeeper.
import { zooKeeperMissing } from '../interop/apache-zookeeper.js'
import { connectedToApache } from './connected.js'
import { ofLibrary, testRules } from './ways.js'

testRules({
  name: 'connected to ZooKeeper',
  open: connectedToApache,
  expected: (row) => ('atApache' in row ? row.atApache : ofLibrary(row)),
  missing: zooKeeperMissing(),
  leavesOut: (row) => row.variesAtApache === true,
})
