// Backups whose frames were changed, with wrong and with right checksums.
import { readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { codeOf, reasonOf } from '../../../lib/core/base/kind.js'
import { Random } from '../../../lib/core/base/random.js'
import { acl, join as joinEnsemble, op } from '../../../lib/index.js'
import { backup, checkBackup, restore } from '../../../lib/app/tools/backup.js'
import { readBackup, writeBackupSync } from '../../../lib/shell/storage/backup-file.js'
import { HEADER_BYTES, MAGIC } from '../../../lib/shell/storage/backup-format.js'
import { checksumOf } from '../../../lib/shell/storage/checksum.js'
import { SYSTEM_RECORDS } from '../../../lib/core/tree/system-nodes.js'
import { mutated } from '../../mutation.js'
import { IS_THOROUGH } from '../../thorough.js'
import { temporaryDirectory } from './support.js'

const ABOUT = { kind: 'about', origin: { clusterId: 'c', voterIds: [1], time: 0 } } as const
const END = { kind: 'end', end: { zxid: 0, digest: 0 } } as const
const MIB = 2 ** 20

interface Frame {
  readonly kind: number
  readonly bytes: Buffer
}

test.serial('a wrong length of a frame is refused without memory of that size', (t) => {
  const file = join(temporaryDirectory(t), 'backup')
  writeBackupSync(file, [ABOUT, END])
  const bytes = readFileSync(file)
  bytes.writeUInt32LE(300 * MIB, MAGIC.length + 1)
  writeFileSync(file, bytes)
  t.throws(() => [...readBackup(file)], { code: 'DAMAGED', message: /its end is missing/ })
  truncateSync(file, 400 * MIB)
  const before = process.resourceUsage().maxRSS
  t.throws(() => [...readBackup(file)], { code: 'DAMAGED', message: /a checksum is wrong/ })
  t.true((process.resourceUsage().maxRSS - before) * 1024 < 150 * MIB)
})

test.serial('a large frame with the right checksum is read', (t) => {
  const file = join(temporaryDirectory(t), 'backup')
  const nodes = SYSTEM_RECORDS.map((record) => ({
    ...record,
    data: Buffer.alloc(MIB, record.path),
  }))
  writeBackupSync(file, [ABOUT, { kind: 'znodes', nodes }, END])
  t.is([...readBackup(file)].length, 3)
})

test.serial('restore names convert for a file of ZooKeeper', async (t) => {
  const file = join(temporaryDirectory(t), 'snapshot.0')
  writeFileSync(file, 'ZKSN\0\0\0\x02')
  await t.throwsAsync(checkBackup(file), { code: 'DAMAGED', message: /vivarium convert/ })
})

test.serial('a changed backup is restored, or refused with a short coded error', async (t) => {
  t.timeout(600_000)
  const samples = await sampleBackups(t)
  const [dir, random] = [temporaryDirectory(t), new Random(1)]
  const [file, target] = [join(dir, 'backup'), join(dir, 'restored')]
  for (let round = 0; round < (IS_THOROUGH ? 20_000 : 60); round++) {
    const sample = random.pick(samples)
    const isRaw = random.chance(0.2)
    writeFileSync(file, isRaw ? mutated(random, sample) : fileOf(changed(random, framesOf(sample))))
    try {
      await restore(file, target, { afterToken: 'none' })
      rmSync(target, { recursive: true })
    } catch (error) {
      if (!/^(DAMAGED|NEWER_FORMAT|OLDER_FORMAT)$/.test(codeOf(error) ?? '')) throw error
      t.true(reasonOf(error).length < 1000)
    }
  }
})

/** One backup with a snapshot, and one with a log. */
async function sampleBackups(t: ExecutionContext): Promise<readonly Buffer[]> {
  const [dir, file] = [temporaryDirectory(t), join(temporaryDirectory(t), 'backup')]
  const zk = await joinEnsemble({ dir })
  await zk.create('/a', 'text', { container: true })
  await zk.multi([op.create('/a/e', '', { ephemeral: true }), op.setData('/a', 'more')])
  await zk.create('/a/t', 'x', { ttl: 1e9, acl: acl.readOnly })
  await zk.setQuota('/a', { count: 5 })
  const live = readFileSync((await backup(zk, file)).path)
  await zk.close()
  return [live, readFileSync((await backup(dir, file)).path)]
}

function changed(random: Random, frames: Frame[]): readonly Frame[] {
  const [at, other] = [random.integer(frames.length), random.pick(frames)]
  const { kind, bytes } = frames[at] ?? other
  if (random.chance(0.8)) return frames.with(at, { kind, bytes: mutated(random, bytes) })
  return frames.toSpliced(at, random.integer(2), ...(random.chance(0.5) ? [other] : []))
}

function framesOf(file: Buffer): Frame[] {
  const frames: Frame[] = []
  for (let at = MAGIC.length; at < file.length;) {
    const end = at + HEADER_BYTES + file.readUInt32LE(at + 1)
    frames.push({ kind: file.readUInt8(at), bytes: file.subarray(at + HEADER_BYTES, end) })
    at = end
  }
  return frames
}

function fileOf(frames: readonly Frame[]): Buffer {
  const parts = frames.flatMap(({ kind, bytes }, place) => {
    const header = Buffer.alloc(HEADER_BYTES, kind)
    header.writeUInt32LE(bytes.length, 1)
    header.writeUInt32LE(checksumOf(place * 5 + kind, bytes), 5)
    return [header, bytes]
  })
  return Buffer.concat([MAGIC, ...parts])
}
