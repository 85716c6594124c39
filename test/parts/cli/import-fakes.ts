/** The file and the existing znodes of an import, for tests without an ensemble. */
import { parseAcl } from '../../../lib/cli/acl-text.js'
import type { ZnodeReader } from '../../../lib/cli/connection/znode-reader.js'
import { Failure } from '../../../lib/cli/failure.js'
import { parseTree } from '../../../lib/cli/migration/export-format.js'
import type { WantedZnode } from '../../../lib/cli/migration/export-format.js'
import { nameOf, parentOf } from '../../../lib/core/protocol/path.js'
import type { WireStat } from '../../../lib/shell/jute/records.js'

export interface Existing extends Partial<WireStat> {
  readonly data?: string
  readonly acl?: readonly string[]
  readonly retention?: number
  /** The code with which each read fails. */
  readonly error?: string
}

export type Znodes = Readonly<Record<string, Existing>>

const TIMES = { czxid: 0, mzxid: 0, pzxid: 0, ctime: 0, mtime: 0 }
const COUNTS = { version: 0, cversion: 0, aversion: 0, numChildren: 0 }

export function statOf({ data = '', ...rest }: Existing): WireStat {
  return { ...TIMES, ...COUNTS, ephemeralOwner: 0, dataLength: data.length, ...rest }
}

/** Parses the lines as the file `f`. */
export function wantedOf(lines: readonly object[]): Promise<readonly WantedZnode[]> {
  return parseTree('f', [Buffer.from(lines.map((line) => JSON.stringify(line)).join('\n'))])
}

export function readerOf(znodes: Znodes): ZnodeReader {
  const all: Znodes = { '/': {}, ...znodes }
  const read = async (path: string) => {
    const found = all[path] ?? { error: 'NO_NODE' }
    if (found.error !== undefined) throw new Failure(1, found.error, path)
    const below = Object.keys(znodes).filter((one) => one !== '/' && parentOf(one) === path)
    return {
      ...found,
      data: found.data === undefined ? undefined : Buffer.from(found.data),
      acl: parseAcl(found.acl?.join() ?? 'world:anyone:cdrwa'),
      stat: statOf(found),
      children: below.map(nameOf),
    }
  }
  const stat = async (path: string): Promise<WireStat> => (await read(path)).stat
  return { stat, data: read, children: read, settings: read, close: async () => undefined }
}
