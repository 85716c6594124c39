/** Real directories near the end of their epochs, and the advice that they give. */
import { writeFileSync } from 'node:fs'
import { join as path } from 'node:path'
import ava from 'ava'
import { backup, restore } from '../../../lib/admin/index.js'
import { connect } from '../../../lib/client/index.js'
import { COUNTER_MAX, EPOCH_MAX, epochOf, makeZxid } from '../../../lib/core/protocol/zxid.js'
import { serve } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { vivarium } from '../../parts/cli/support.js'
import { temporaryDirectory, warningsLike } from '../../support.js'
import type { Scope } from '../../support.js'
import { ageDatabase, skipToZxid } from './aged-database.js'

/** The warnings of one test must not reach another. */
const test = ava.serial

/** Starts the ensemble, and returns a token of the replica and a later one of a client. */
async function tokensIn(dir: string, size = 1): Promise<number[]> {
  await using zk = await join({ dir, size })
  await using gateway = await serve(zk.replica, { port: 0 })
  await using client = await connect(`127.0.0.1:${gateway.port}`)
  return [
    await new Lock(zk, '/lock').with(({ token }) => token),
    await new Lock(client, '/lock').with(({ token }) => token),
  ]
}

function isGrowing(tokens: readonly number[]): boolean {
  return tokens.every((token, at) => Number.isSafeInteger(token) && token > (tokens[at - 1] ?? 0))
}

async function directoryAt(t: Scope, epoch: number, size: number): Promise<string> {
  const dir = temporaryDirectory(t)
  {
    await using zk = await join({ dir })
    await zk.create('/app')
    await zk.create('/app/kept', 'kept')
    await zk.replica.reconfigure({ size })
  }
  for (let id = 1; id <= size; id++) ageDatabase(dir, id, { epoch })
  return dir
}

test('a script that has run 10,000 times uses no further epochs', async (t) => {
  const dir = temporaryDirectory(t)
  const tokens = await tokensIn(dir)
  ageDatabase(dir, 1, { starts: 9999 })
  for (let run = 0; run < 4; run++) tokens.push(...(await tokensIn(dir)))
  t.true(isGrowing(tokens))
  t.deepEqual([...new Set(tokens.map(epochOf))], [1, 2])
})

test('the only voter starts in the last epoch, warns, and its backup can be restored', async (t) => {
  const warnings = warningsLike(t, /is running out of epochs/)
  const dir = await directoryAt(t, EPOCH_MAX - 1, 1)
  const tokens = [...(await tokensIn(dir)), ...(await tokensIn(dir))]
  t.regex(String(await warnings()), /\(0 left.*4 billion writes/)
  const [file, restored] = [path(temporaryDirectory(t), 'backup'), temporaryDirectory(t)]
  {
    await using zk = await join({ dir })
    await backup(zk, file)
  }
  tokens.push(
    (await restore(file, restored, { afterToken: 'none' })).tokensAbove,
    ...(await tokensIn(restored)),
  )
  t.true(isGrowing(tokens), String(tokens))
})

test('a replica and a client pass the end of the counter, into the last epoch', async (t) => {
  const dir = temporaryDirectory(t)
  await tokensIn(dir)
  ageDatabase(dir, 1, { epoch: EPOCH_MAX - 2 })
  await skipToZxid(dir, makeZxid(EPOCH_MAX - 2, COUNTER_MAX - 20))
  await using zk = await join({ dir })
  await using gateway = await serve(zk.replica, { port: 0 })
  await using client = await connect(`127.0.0.1:${gateway.port}`)
  const tokens = []
  for (let round = 0; round < 20; round++) {
    tokens.push(await new Lock(zk, '/lock').with(({ token }) => token))
    tokens.push(await new Lock(client, '/lock').with(({ token }) => token))
  }
  t.true(isGrowing(tokens))
  t.deepEqual([...new Set(tokens.map(epochOf))], [EPOCH_MAX - 2, EPOCH_MAX - 1])
})

test('several voters warn of their last epochs, and a single voter stops using them', async (t) => {
  const warnings = warningsLike(t, /is running out of epochs/)
  const dir = await directoryAt(t, EPOCH_MAX - 150_000, 3)
  {
    await using zk = await join({ dir, size: 3 })
    t.regex(String(await warnings()), /149\d{3} left.*With a single voter/)
    await zk.replica.reconfigure({ size: 1 })
  }
  const tokens = [...(await tokensIn(dir)), ...(await tokensIn(dir)), ...(await tokensIn(dir))]
  t.true(isGrowing(tokens))
  t.is(new Set(tokens.map(epochOf)).size, 1)
})

test('export and import rescue the data of voters that have used their last epoch', async (t) => {
  const dir = await directoryAt(t, EPOCH_MAX - 1, 3)
  await t.throwsAsync(join({ dir, size: 3 }), {
    code: 'REPLICA_FAILED',
    message: /used its last epoch.*vivarium export --dir/,
  })
  const [file, next] = [path(temporaryDirectory(t), 'all.jsonl'), temporaryDirectory(t)]
  writeFileSync(file, (await vivarium(['export', '--dir', dir, '/'])).stdout)
  await using zk = await join({ dir: next })
  t.like(await vivarium(['import', '--dir', next, '/', file]), { code: 0 })
  await zk.sync()
  t.is(zk.getDataSync('/app/kept', { encoding: 'utf8' }).data, 'kept')
})
