/**
 * `vivarium recover`: disaster recovery after a majority of the voters is permanently lost. It
 * turns the files of one stopped, surviving voter into a new ensemble (app/tools/recover.ts).
 */
import { recover } from '../../app/tools/recover.js'
import { afterTokenOf } from '../after-token.js'
import { isId, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { confirmLostWrites } from '../confirm.js'
import { dataDirectoryOf } from '../target.js'
import { EXIT, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { formatFields } from '../table.js'
import { hexText } from '../znode-text.js'

const WARNING = `Writes that only the lost members had are gone, although they were acknowledged. A listed member
must now be its own only peer. Never start a member on another machine with its old files: end it,
move its directory aside, then start it as an observer and add it.`

export async function recoverMember(
  flags: Flags,
  _positionals: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const dir = dataDirectoryOf(flags, output)
  const id = idOf(flagValue(flags, 'id') ?? '', '--id with one id, as in --id 1')
  const lostTexts = (flagValue(flags, 'lost') ?? '').split(',')
  const lost = lostTexts.map((text) => idOf(text, '--lost with ids, as in --lost 2,3'))
  const afterToken = afterTokenOf(flags)
  await confirmLostWrites({ flags, output }, `make a new ensemble from member ${id} in ${dir}`)
  const recovery = await recover(dir, id, lost, afterToken)
  output.result(recovery, () => {
    const { clusterId, zxid, znodes, tokensAbove, former } = recovery
    const summary = formatFields([
      ['only voter', id],
      ['new cluster', clusterId],
      ['newest txn', hexText(zxid)],
      ['znodes', znodes],
      ['tokens above', tokensAbove],
      ['former files', former],
    ])
    return `${summary}\n${WARNING}\n`
  })
  return EXIT.ok
}

function idOf(text: string, needed: string): number {
  if (isId(text.trim())) return Number(text)
  throw usageFailure(`recover needs ${needed}`)
}
