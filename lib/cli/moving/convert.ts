/** `vivarium convert`: makes a backup from the files of Apache ZooKeeper. */
import { convert } from '../../app/convert/convert.js'
import { isSet, textOf } from '../command.js'
import type { Given } from '../command.js'
import { EXIT } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { fields } from '../table.js'
import { hexText } from '../znode-text.js'

export function convertFiles(
  given: Given,
  [dir = '', file = '']: readonly string[],
  output: Output,
): ExitCode {
  const source = {
    dir,
    logDir: textOf(given, 'log-dir'),
    withoutLogs: isSet(given, 'without-logs'),
  }
  const made = convert(source, file, (text) => output.note(text))
  output.result(made, () => {
    return fields([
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
  // A script must not go on to restore a state that may lack txns.
  return made.zooKeeperDigest === 'different' ? EXIT.refused : EXIT.ok
}
