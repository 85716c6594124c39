// The whole answers to the four-letter words, which monitoring tools parse, for a known state.
import test from 'ava'
import { Counters, NO_REQUEST, shortNameOf } from '../../../lib/gateway/counters.js'
import { answerWord } from '../../../lib/gateway/four-letter.js'
import { checkOptions } from '../../../lib/gateway/options.js'
import { modeOf, snapshotOf } from '../../../lib/gateway/report.js'
import type { ConnectionReport, GatewayReport } from '../../../lib/gateway/report.js'

function counted(received: number, sent: number, ...latenciesMs: number[]): Counters {
  const counters = Object.assign(new Counters(), { received, sent })
  for (const ms of latenciesMs) counters.answered(ms)
  return counters
}

const IDLE: ConnectionReport = {
  remoteAddress: '::1',
  remotePort: 7,
  sessionId: 0,
  timeoutMs: 0,
  outstanding: 0,
  isPaused: false,
  establishedAt: 90,
  counters: counted(0, 0),
  last: NO_REQUEST,
  watchedPaths: () => [],
}
const CONNECTIONS: ConnectionReport[] = [
  {
    ...IDLE,
    remoteAddress: '127.0.0.1',
    sessionId: 26,
    timeoutMs: 4000,
    outstanding: 2,
    isPaused: true,
    counters: counted(5, 3, 2, 7),
    last: { operation: 'GETD', xid: 0, zxid: 0, at: 99, latencyMs: 7 },
    watchedPaths: () => ['/a', '/b'],
  },
  {
    ...IDLE,
    remotePort: 8,
    sessionId: 27,
    timeoutMs: 5000,
    outstanding: 1,
    watchedPaths: () => ['/a'],
  },
  IDLE,
]

function report(status: object = {}, isServing = true, isReadOnly = false): GatewayReport {
  const sessions = {
    isServing,
    lastZxid: 255,
    status: () => ({
      id: 2,
      role: 'leading',
      voter: true,
      voters: [1, 2, 3],
      connected: [1, 3, 9],
      znodes: 11,
      watches: 12,
      ephemerals: 13,
      bytes: 14,
      sessions: 15,
      lastZxid: 255,
      digest: 77,
      ...status,
    }),
    metrics: () => ({ databaseBytes: 100, logBytes: 20, 'fsync.p99Ms': 3 }),
    publicAmong: (paths: Iterable<string>) => [...paths],
    all: () => [
      { id: 27, timeoutMs: 5000, ephemerals: new Set() },
      { id: 26, timeoutMs: 4000, ephemerals: new Set(['/e', '/f']) },
    ],
  }
  return {
    sessions: sessions as never,
    options: checkOptions({ version: 'V' }),
    port: 2182,
    counters: counted(9, 8, 1, 5, 2),
    isReadOnly,
    uptimeMs: 1234.9,
    refusals: new Map([
      ['AUTH_FAILED', 2],
      ['STALLED', 3],
    ]),
    connections: () => CONNECTIONS.map(snapshotOf),
    resetConnections: () => undefined,
  }
}

const SERVER =
  'Latency min/avg/max: 1/2.6667/5\nReceived: 9\nSent: 8\nConnections: 3\nOutstanding: 3\nZxid: 0xff\n'
const LEADER = `${SERVER}Mode: leader\nNode count: 11\nProposal sizes last/min/max: -1/-1/-1\n`
const CONF =
  'clientPort=2182\nclientPortAddress=127.0.0.1\nsecureClientPort=-1\ntickTime=2000\nmaxClientCnxns=60\nminSessionTimeout=4000\nmaxSessionTimeout=40000\nserverId=2\n'

test('each four-letter word has the format of ZooKeeper', (t) => {
  const [first, second, third] = [
    ' /127.0.0.1:7[0](queued=2,recved=5,sent=3',
    ' /[::1]:8[1](queued=1,recved=0,sent=0',
    ' /[::1]:7[1](queued=0,recved=0,sent=0',
  ]
  for (const [word, text] of [
    ['isro', 'rw'],
    ['hash', 'ff: 77\n'],
    ['dirs', 'datadir_size: 100\nlogdir_size: 20\n'],
    ['conf', `${CONF}peerType=0\nmembers=1,2,3\n`],
    ['srvr', `Zookeeper version: V\n${LEADER}`],
    ['stat', `Zookeeper version: V\nClients:\n${first})\n${second})\n${third})\n\n${LEADER}`],
    [
      'cons',
      `${first},sid=0x1a,lop=GETD,est=90,to=4000,lcxid=0x0,lzxid=0x0,lresp=99,llat=7,minlat=2,avglat=4,maxlat=7)\n` +
        `${second},sid=0x1b,lop=NA,est=90,to=5000,lzxid=0xffffffffffffffff,lresp=0,llat=0,minlat=0,avglat=0,maxlat=0)\n${third})\n\n`,
    ],
    ['wchs', '2 connections watching 2 paths\nTotal watches:3\n'],
    ['wchc', '0x1a\n\t/a\n\t/b\n0x1b\n\t/a\n\n'],
    ['wchp', '/a\n\t0x1a\n\t0x1b\n/b\n\t0x1a\n\n'],
    [
      'dump',
      'SessionTracker dump:\nGlobal Sessions(2):\n0x1a\t4000ms\n0x1b\t5000ms\n' +
        'ephemeral nodes dump:\nSessions with Ephemerals (1):\n0x1a:\n\t/e\n\t/f\n' +
        'Connections dump:\nConnections Sets (1)/(3):\n\tip: /127.0.0.1:7 sessionId: 0x1a\n\tip: /[::1]:8 sessionId: 0x1b\n\tip: /[::1]:7 sessionId: 0x0\n',
    ],
    ['crst', 'Connection stats reset.\n'],
    ['srst', 'Server stats reset.\n'],
  ] as const)
    t.is(answerWord(word, report()), text, word)
  t.is(answerWord('conf', report({ voters: [2] })), CONF)
  t.is(answerWord('conf', report({ voter: false })), `${CONF}peerType=1\nmembers=1,2,3\n`)
  t.is(
    answerWord('srvr', report({ role: 'following' })),
    `Zookeeper version: V\n${SERVER}Mode: follower\nNode count: 11\n`,
  )
})

test('mntr lists every value, and those of the learners only on the leader of several voters', (t) => {
  const common =
    'avg_latency 2.6667,max_latency 5,min_latency 1,packets_received 9,packets_sent 8,num_alive_connections 3,outstanding_requests 3,' +
    'znode_count 11,watch_count 12,ephemerals_count 13,approximate_data_size 14,global_sessions 15,local_sessions 0,connection_drop_count 5,auth_failed_count 2,uptime 1234'
  const own = 'vivarium_database_bytes 100,vivarium_log_bytes 20,vivarium_fsync_p99_ms 3'
  for (const [status, mode, learners] of [
    [{}, 'leader', 'learners 3,synced_followers 2,synced_observers 1,quorum_size 3,'],
    [{ voters: [2] }, 'standalone', ''],
    [{ role: 'following' }, 'follower', ''],
  ] as const) {
    const values = `version V,server_state ${mode},${common},${learners}${own}`.split(',')
    t.is(
      answerWord('mntr', report(status)),
      values.map((value) => `zk_${value.replace(' ', '\t')}\n`).join(''),
    )
  }
})

test('the words tell an observer, a read-only server and one that does not serve', (t) => {
  t.is(modeOf(report({ role: 'observing' })), 'observer')
  t.is(modeOf(report({ role: 'following', voter: false })), 'observer')
  t.is(modeOf(report({}, false, true)), 'read-only')
  t.is(answerWord('isro', report({}, false, true)), 'ro')
  t.is(answerWord('isro', report({}, false)), 'null')
  t.is(answerWord('ruok', report({}, false)), 'imok')
  t.is(
    answerWord('mntr', report({}, false)),
    'This ZooKeeper instance is not currently serving requests\n',
  )
})

test('srst begins all counters again', (t) => {
  const gateway = report()
  answerWord('srst', gateway)
  t.regex(answerWord('srvr', gateway), /: 0\/0\.0\/0\nReceived: 0\nSent: 0\n/)
  gateway.counters.answered(3)
  t.regex(answerWord('srvr', gateway), /: 3\/3\.0\/3\n/)
})

test('envi has a value for each name, and sizes in MB', (t) => {
  const text = answerWord('envi', report({}, false))
  t.is(
    text.replaceAll(/=.+\n/g, ' '),
    'Environment:\nzookeeper.version host.name node.version java.version java.io.tmpdir os.name os.arch os.version user.name user.home user.dir os.memory.free os.memory.max os.memory.total ',
  )
  const [free = 0, max = 0, total = 0] = Array.from(text.matchAll(/=(\d+)MB\n/g), ([, size]) =>
    Number(size),
  )
  t.true(free < total && total < max && max < 2 ** 26)
})

test('cons names the last request as ZooKeeper does', (t) => {
  const names =
    'create CREA,create2 CREA,createContainer CREA,createTTL CREA,delete DELE,exists EXIS,getData GETD,setData SETD,getACL GETA,setACL SETA,getChildren GETC,getChildren2 GETC,' +
    'sync SYNC,ping PING,multi MULT,multiRead MLTR,reconfig RECO,checkWatches CHKW,removeWatches REMW,auth AUTH,sasl SASL,setWatches SETW,setWatches2 STW2,' +
    'getEphemerals GETE,getAllChildrenNumber GETACN,addWatch ADDW,whoAmI HOMI,closeSession CLOS,unknown NA'
  for (const [kind, name] of names.split(',').map((pair) => pair.split(' ')))
    t.is(shortNameOf(kind as never), name!)
})
