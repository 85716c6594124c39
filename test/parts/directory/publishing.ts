import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { FILE_SYSTEMS } from '../../../lib/shell/directory/published-zxid.js'
import { IS_LINUX } from '../../systems.js'

/** True if processes can read a published zxid in a temporary directory. */
export const canPublish: boolean = IS_LINUX && FILE_SYSTEMS.has(statfsSync(tmpdir()).type)
