/** Finds out whether a file with a secret is open to every user of the machine. */
import { constants, realpathSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { HAS_FILE_MODES } from '../../shell/platform/system.js'

/**
 * True if the modes of the file and of all directories above it let others read it. A group is not
 * public, because the owner has chosen it.
 *
 * Docker and Podman mount secrets in /run/secrets, and Kubernetes anywhere. Their modes let
 * everybody read, but only the container sees those files.
 */
export function isPublicFile(path: string): boolean {
  if (!HAS_FILE_MODES || process.env['KUBERNETES_SERVICE_HOST'] !== undefined) return false
  const file = statSync(path)
  // A file without links was deleted, as a shell's here-document is.
  if (!file.isFile() || file.nlink === 0 || (file.mode & constants.S_IROTH) === 0) return false
  const real = realpathSync(path)
  return !real.startsWith('/run/secrets/') && isReachable(dirname(real))
}

function isReachable(dir: string): boolean {
  if ((statSync(dir).mode & constants.S_IXOTH) === 0) return false
  return dirname(dir) === dir || isReachable(dirname(dir))
}
