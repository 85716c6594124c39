// What a conversion reports, and which voters and fields of znodes it changes.
import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'

import { recordsOf } from '../../../lib/app/convert/records.js'
import { recoverTree } from '../../../lib/app/convert/zookeeper-directory.js'
import { convertFiles } from '../../../lib/cli/migration/convert.js'

import { temporaryDirectory } from '../../support.js'
import { printedBy } from '../cli/recorded-output.js'
import { SESSION, creation, emptyTree, logOf, snapshotOf, txnOf } from './files.js'

function directoryOf(t: ExecutionContext, files: Record<string, Buffer | string>): string {
  const dir = temporaryDirectory(t)
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(dir, name), bytes)
  return dir
}

function converted(dir: string): Promise<string[]> {
  return printedBy((output) => convertFiles({}, [dir, join(dir, 'backup')], output))
}

test('the command reports the conversion, with voters that Vivarium can number', async (t) => {
  const withConfig = (config: string, hasDigest = false): string => {
    const tree = emptyTree()
    tree.znodes.get('/zookeeper/config')!.data = Buffer.from(config)
    const snapshot = snapshotOf(tree.znodes)
    const txn = txnOf(10, creation('/e', { owner: SESSION }))
    tree.replay(txn)
    const log = logOf([{ ...txn, digest: hasDigest ? tree.digest() : undefined }])
    return directoryOf(t, { 'snapshot.9': snapshot, 'log.a': log })
  }
  const servers = 'server.65535=a\nserver.1=b:observers\n#server.2=c\nserver.3=d:observer'
  const dir = withConfig(servers, true)
  const lines = await converted(dir)
  t.deepEqual(lines, [
    `file                 ${join(dir, 'backup')}`,
    `bytes                ${statSync(join(dir, 'backup')).size}`,
    `snapshot             ${join(dir, 'snapshot.9')}`,
    'txns after it        1',
    'zxid                 0xa',
    'ZooKeeper’s digest   equal',
    'znodes               4',
    'ephemerals left out  1',
    'voters               1, 65535',
  ])
  const text = async (config: string) => (await converted(withConfig(config))).join()
  t.regex(await text(''), /digest +absent,.*voters +1$/)
  t.regex(await text('server.0=a\nserver.5=b'), /voters +1, 2$/)
  t.regex(await text('server.65536=a'), /voters +1$/)
})

test('files that give no possible tree are refused as damaged, and a missing folder as unreadable', async (t) => {
  const tree = emptyTree()
  tree.replay(txnOf(1, creation('/e', { owner: SESSION }), creation('/e/child')))
  const dir = directoryOf(t, { 'snapshot.1': snapshotOf(tree.znodes), 'log.2': logOf([]) })
  const message =
    /snapshot\.1 and its logs give an impossible tree: .+\. Use the files of another server$/
  await t.throwsAsync(converted(dir), { code: 'DAMAGED', message })
  await t.throwsAsync(converted(join(dir, 'missing')), { code: 'STORAGE', message: /missing/ })
  const warnings: string[] = []
  const names = ['snapshot.1', 'snapshot.2', 'snapshot.3.tmp', 'old-snapshot.4']
  const damaged = directoryOf(t, Object.fromEntries(names.map((name) => [name, ''])))
  t.throws(() => recoverTree({ dir: damaged, withoutLogs: true }, (text) => warnings.push(text)), {
    code: 'DAMAGED',
    message: /snapshot\.1 is damaged/,
  })
  t.is(warnings.length, 1)
})

test('only the usage of a quota is reset, and a parent comes before a child of the same txn', (t) => {
  const tree = emptyTree()
  const paths = ['/zookeeper/quota/a/zookeeper_stats', '/zookeeper/quota/a', '/zookeeper_stats']
  for (const path of paths)
    tree.put(path, { ...tree.znodes.get('/')!, czxid: 1, data: Buffer.from('own'), acl: [] })
  const records = recordsOf(tree, 1, (text) => t.fail(text)).slice(-3)
  const texts = records.map(({ path, data }) => `${path} ${String(Buffer.from(data!))}`)
  t.deepEqual(texts, [`${paths[2]} own`, `${paths[1]} own`, `${paths[0]} count=0,bytes=0`])
  t.is(records[0]?.acl?.[0]?.id, 'anyone')
})
