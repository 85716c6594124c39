/**
 * `vivarium convert`: converts the snapshot and transaction logs of Apache ZooKeeper to a backup
 * that `vivarium restore` can load.
 */
import { convert } from '../../app/convert/convert.js'
import { isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { EXIT } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { formatFields } from '../table.js'
import { hexText } from '../znode-text.js'

export function convertFiles(
  flags: Flags,
  [dir = '', file = '']: readonly string[],
  output: Output,
): ExitCode {
  const source = {
    dir,
    logDir: flagValue(flags, 'log-dir'),
    withoutLogs: isSet(flags, 'without-logs'),
  }
  const made = convert(source, file, (text) => output.note(text))
  output.result(made, () => {
    return formatFields([
      ['file', made.path],
      ['bytes', made.bytes],
      ['snapshot', made.snapshot],
      ['txns after it', made.txns],
      ['zxid', hexText(made.zxid)],
      ['ZooKeeper’s digest', made.zooKeeperDigest],
      ['znodes', made.znodes],
      ['ephemerals left out', made.ephemerals],
      ['voters', made.voterIds.join(', ')],
    ])
  })
  // If ZooKeeper's own checksum of the tree does not match, txns may be missing. Fail, so that a
  // script does not restore that state.
  return made.zooKeeperDigest === 'different' ? EXIT.refused : EXIT.ok
}
