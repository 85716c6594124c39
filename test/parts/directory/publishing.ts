import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { FILE_SYSTEMS } from '../../../lib/shell/directory/published-zxid.js'

/** True if processes can read a published zxid in a temporary directory. */
export const canPublish: boolean =
  process.platform === 'linux' && FILE_SYSTEMS.has(statfsSync(tmpdir()).type)
