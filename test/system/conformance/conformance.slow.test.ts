// Checks ZooKeeper's rules in process, through the gateway, and with `connect` at the gateway.
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { connectedToGateway } from './connected.js'
import { inProcess } from './in-process.js'
import { throughGateway } from './through-gateway.js'
import { ofLibrary, testRules } from './ways.js'

const one = (): Promise<Ensemble> => ensemble({ size: 1, time: 'real', sessionTimeout: 60_000 })

testRules({ name: 'in process', open: () => one().then(inProcess), expected: ofLibrary })
testRules({
  name: 'through the gateway',
  open: () => one().then(throughGateway),
  expected: (row) => row.expect,
})
testRules({
  name: 'connected to the gateway',
  open: () => one().then(connectedToGateway),
  expected: ofLibrary,
})
