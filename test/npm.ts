/** Installs packages from the registry for a test. */
import { execFile, spawnSync } from 'node:child_process'
import { promisify } from 'node:util'

const PATIENCE = ['--prefer-offline', '--fetch-retries=1', '--fetch-retry-mintimeout=1000']
const TIMEOUT_MS = 180_000

/**
 * The environment in which npm can reach its registry: with the extra certificates that
 * ava.config.js has set aside.
 */
export const NPM_ENV: NodeJS.ProcessEnv = {
  ...process.env,
  NODE_EXTRA_CA_CERTS: process.env['VIVARIUM_TEST_CA_CERTS'],
}

/** Returns false if npm cannot find this `name@version`, for example without a network. */
export function isInRegistry(spec: string): boolean {
  const args = ['view', ...PATIENCE, spec, 'version']
  return spawnSync('npm', args, { env: NPM_ENV, timeout: TIMEOUT_MS }).status === 0
}

/** Installs `name@version` into the directory, and runs none of its scripts. */
export async function install(dir: string, spec: string): Promise<void> {
  const quiet = ['--ignore-scripts', '--no-audit', '--no-fund']
  const args = ['install', '--prefix', dir, ...quiet, ...PATIENCE, spec]
  await promisify(execFile)('npm', args, { cwd: dir, env: NPM_ENV, timeout: TIMEOUT_MS })
}
