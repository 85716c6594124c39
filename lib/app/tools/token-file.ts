/**
 * The file `console.token`, with the token that the consoles of all processes of a directory ask
 * for, unless they were given one.
 */
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { codeOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { linkSync, readText } from '../../shell/platform/files.js'
import { writeText } from '../../shell/directory/ensemble-file.js'
import { closeToOthers } from '../../shell/directory/other-users.js'

const TOKEN_FILE = 'console.token'
const TOKEN_BYTES = 24

/**
 * @returns `undefined` if the file is missing.
 * @throws ZooKeeperError DAMAGED if the file is empty; STORAGE if another user has left it open to
 *   all.
 */
export function readToken(dir: string): string | undefined {
  const path = join(dir, TOKEN_FILE)
  let token: string
  try {
    token = readText(path).trim()
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined
    throw error
  }
  closeToOthers(dir, [TOKEN_FILE])
  if (token !== '') return token
  throw new ZooKeeperError('DAMAGED', `${path} is empty, but must contain the console's token`)
}

/** Creates the file if it is missing. Of several processes that do so at once, one succeeds. */
export function ensureToken(dir: string): string {
  const found = readToken(dir)
  if (found !== undefined) return found
  const token = randomBytes(TOKEN_BYTES).toString('hex')
  try {
    writeText(join(dir, TOKEN_FILE), `${token}\n`, linkSync)
    return token
  } catch (error) {
    const winner = codeOf(error) === 'EEXIST' ? readToken(dir) : undefined
    if (winner === undefined) throw error
    return winner
  }
}
