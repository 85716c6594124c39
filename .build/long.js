/**
 * `npm run long -- NAME [arguments]`: builds, and starts one of the long runs. Without a name it
 * lists them. The header comment of each program has its arguments.
 */
import { spawnSync } from 'node:child_process'
import { root } from './shared.js'

/** Each run has a description, and its program below `dist/test`. */
const RUNS = {
  sim: ['the simulator: whole ensembles under seeded faults', 'simulation/sim/run.js'],
  platform: ['identical instances that scale, roll and fail', 'simulation/platform/run.js'],
  'sim-failover': [
    'one bad machine must cost the others only a pause',
    'simulation/failover/run.js',
  ],
  supervisor: ['workers under reloads, crashes, hangs and stops', 'simulation/supervisor/run.js'],
  explore: ['every interleaving of small state spaces', 'simulation/explore/run.js'],
  scripts: ['rewrites the traces of the golden scripts', 'simulation/golden/rewrite.js'],
  planted: ['plants bugs that the simulations and properties must catch', 'planted/run.js'],
  recipes: ['the safety property of each recipe, over many seeds', 'parts/recipes/property/run.js'],
  'apache-recipes': [
    'these properties on clients of three Apache servers, with cuts and kills',
    'system/interop/recipes/run.js',
  ],
  'million-keys': [
    'a million keys pass through a Store and through consume',
    'parts/recipes/cost/million-keys.js',
  ],
  shop: ['the example shop under load, while its workers are killed', 'parts/adapters/shop-run.js'],
  reports: ['exports and schedules through 100 kills and a deployment', 'system/reports/run.js'],
  'kept-results': ['twenty queues keep results in a small state', 'system/load/kept-results.js'],
  flood: ['a web service in a small heap under millions of keys', 'parts/adapters/flood-run.js'],
  torture: ['kills real processes at random while they write', 'system/load/torture.js'],
  fuzz: ['hostile clients of the gateway', 'parts/gateway/fuzz/fuzz.js'],
  differential: [
    'the same random scripts for Apache ZooKeeper and vivarium',
    'system/interop/differential/differential.js',
  ],
  failover: [
    "kills the processes that ZooKeeper's clients are connected to",
    'system/interop/failover-run.js',
  ],
  faults: ['real processes with full and failing disks', 'system/faults/run.js'],
  sweep: ['makes each system call of each phase fail', 'system/sweep/run.js'],
  members: ['adds, removes and kills members while all write', 'system/members/run.js'],
  discover: [
    'identical instances in network namespaces are scaled, replaced and killed',
    'system/discover/long/run.js',
  ],
  'bad-machine': [
    'what one slow or vanished machine costs the others, beside Apache ZooKeeper',
    'system/bad-machine/run.js',
  ],
  survive: ['kills the processes that host voters', 'system/load/survival.js'],
  handover: ['kills processes at random moments of a handover', 'system/load/handover.js'],
  soak: ['a web service through pauses, kills and deployments', 'system/soak/run.js'],
  pm2: ['vivarium start beside pm2, through deployments and crashes', 'system/pm2/run.js'],
  reloads: ['good and broken reloads in a state that is 70 % full', 'system/reloads/run.js'],
  night: [
    '100,000 jobs fail through a deployment and a kill, and then arrive',
    'system/night/run.js',
  ],
  million: [
    'a million jobs or keys go through a reload, a kill, a backup and a restore',
    'system/million/run.js',
  ],
  'filled-stores': [
    'opens the stores that the last release has filled',
    'system/releases/filled-stores-run.js',
  ],
  wine: ['tests on a Windows Node, under wine', 'system/windows/run.js'],
  'install-matrix': [
    'package managers, runtimes, tools and frameworks',
    'system/install/matrix.js',
  ],
}

function run(args) {
  const { status } = spawnSync(process.execPath, args, { cwd: root, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

const [name, ...args] = process.argv.slice(2)
if (Object.hasOwn(RUNS, name)) {
  run(['.build/transpile.js'])
  // The fuzzer measures the heap.
  run(['--expose-gc', `dist/test/${RUNS[name][1]}`, ...args])
} else {
  if (name !== undefined) process.exitCode = 2
  console.log('npm run long -- NAME [arguments]\n')
  for (const [each, [description]] of Object.entries(RUNS))
    console.log(`  ${each.padEnd(20)}${description}`)
}
