/** Compiles shim.c, a preloaded library that makes system calls fail, hang or take a given time. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const SOURCE = fileURLToPath(new URL('../../../../test/system/faults/shim.c', import.meta.url))

export const CAN_COMPILE_SHIM: boolean =
  process.platform === 'linux' && spawnSync('cc', ['--version']).status === 0

/** Path of the compiled library; `undefined` where there is no C compiler, or no Linux. */
export function compileShim(directory: string): string | undefined {
  if (!CAN_COMPILE_SHIM) return undefined
  const library = join(directory, 'shim.so')
  const flags = ['-shared', '-fPIC', '-o', library, SOURCE, '-ldl', '-pthread']
  return spawnSync('cc', flags).status === 0 ? library : undefined
}
