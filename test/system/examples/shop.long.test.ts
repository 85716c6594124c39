// The shop runs unchanged in the other deployments.
import test from 'ava'
import { zooKeeperMissing } from '../interop/apache-zookeeper.js'
import { WITHOUT_MAJORITY, loseMajority } from './shop-checks.js'
import { atApache, atGateways, onListedMembers } from './shop-deployments.js'

const withApache = zooKeeperMissing() === undefined ? test.serial : test.serial.skip

test.serial(`on listed members, ${WITHOUT_MAJORITY}`, loseMajority, onListedMembers)
test.serial(`as a client of gateways, ${WITHOUT_MAJORITY}`, loseMajority, atGateways)
withApache(`on Apache ZooKeeper, ${WITHOUT_MAJORITY}`, (t) => loseMajority(t, atApache))
