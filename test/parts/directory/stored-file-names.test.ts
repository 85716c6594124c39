/** The file names and identifiers in data directories and archives, which are a stored format. */
import { join } from 'node:path'
import test from 'ava'
import { FIRST_BACKUP, claimNameOf, nameOf } from '../../../lib/app/archive/listing.js'
import { familyOf } from '../../../lib/app/tools/restore-record.js'
import { revivedClusterId } from '../../../lib/core/replica/instance/lineage.js'
import { ENSEMBLE_FILE, FRESH_PREFIX } from '../../../lib/shell/directory/ensemble-file.js'
import { INSTANCE_FILE } from '../../../lib/shell/directory/instance-file.js'
import { lentPathOf } from '../../../lib/shell/directory/lent-slots.js'
import { querySocketNameOf } from '../../../lib/shell/directory/query-message.js'
import { RESTORE_RECORD } from '../../../lib/shell/directory/settings-files.js'
import { fitsSocketPath } from '../../../lib/shell/directory/shared-directory.js'
import { databasePathOf, lockPathOf } from '../../../lib/shell/directory/slots.js'
import { damagedPathOf, walPathOf } from '../../../lib/shell/storage/database-file.js'
import { ackedGenerationPathOf } from '../../../lib/shell/storage/generation.js'

test('the files of a data directory have fixed names', (t) => {
  for (const [name, stored] of [
    [databasePathOf('d', 12), join('d', '12.db')],
    [lockPathOf('d', 12), join('d', '12.lock')],
    [lentPathOf('d', 12), join('d', '12.lent')],
    [querySocketNameOf(12), '12.ask'],
    [walPathOf('12.db'), '12.db-wal'],
    [damagedPathOf('12.db'), '12.db.damaged'],
    [ackedGenerationPathOf('12.db'), '12.db.witness'],
    [ENSEMBLE_FILE, 'ensemble.json'],
    [INSTANCE_FILE, 'vivarium-instance.json'],
    [RESTORE_RECORD, 'restored.json'],
    [FRESH_PREFIX, 'recovering-'],
  ] as const)
    t.is(name, stored)
})

test('the path of a directory is short enough for Unix sockets up to 89 bytes', (t) => {
  const dirs = ['x'.repeat(89), `${'日'.repeat(29)}é`, 'x'.repeat(90), '日'.repeat(30)]
  const isAnyLength = process.platform === 'win32'
  t.deepEqual(dirs.map(fitsSocketPath), [true, true, isAnyLength, isAnyLength])
})

test('the files of an archive have numbers of a fixed width', (t) => {
  for (const [name, stored] of [
    [nameOf(1, 2, 3.9, 'backup'), '00000001-0000000000000002-0000000000003.backup'],
    [
      nameOf(99_999_999, 2 ** 53 - 1, 1_800_000_000_000, 'ended-2-of-3'),
      '99999999-9007199254740991-1800000000000.ended-2-of-3',
    ],
    [claimNameOf(12), '00000012.claim'],
    [FIRST_BACKUP, 'first.backup'],
  ] as const)
    t.is(name, stored)
})

test('a cluster id gives a fixed family, and a fixed id after a revival', (t) => {
  const clusterId = '0123456789abcdef00112233aabbccdd'
  for (const [id, stored] of [
    [familyOf(clusterId), 'aabbccdd'],
    [familyOf(clusterId.slice(1)), '74204ef0'],
    [familyOf('日'.repeat(32)), '1f7781d9'],
    [revivedClusterId('r', { clusterId, epoch: 7, zxid: 89 } as never), 'r-0123456789abcdef-7-89'],
  ] as const)
    t.is(id, stored)
})
