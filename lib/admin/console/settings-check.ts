/**
 * Checks the data of a znode of `shared.settings` before the console writes it. A value that the
 * program's `validate` refuses would make its new processes fail at their start.
 */
import { decodeName } from '../../app/api/names.js'
import { ignore } from '../../app/api/ignored-errors.js'
import type { Service, SettingsCheck } from '../../app/session/service.js'
import { reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'

const UNKNOWN: SettingsCheck = { hasValidator: false, check: () => undefined }

export class SettingsChecks {
  readonly #checkOf: Service['settingsCheckOf'] | undefined

  constructor(checkOf: Service['settingsCheckOf'] | undefined) {
    this.#checkOf = checkOf
  }

  /**
   * Returns whether this process has the `validate` of the settings; `undefined` for other paths.
   */
  isValidated(path: string): boolean | undefined {
    return this.#at(path)?.hasValidator
  }

  /** @throws ZooKeeperError `BAD_DATA` if the path is that of settings which refuse the data. */
  check(path: string, data: Uint8Array): void {
    try {
      this.#at(path)?.check(Buffer.from(data).toString())
    } catch (cause) {
      const message = `the settings ${path} refuse this value, so it was not saved: ${reasonOf(cause)}`
      throw new ZooKeeperError('BAD_DATA', message, { path, cause })
    }
  }

  #at(path: string): SettingsCheck | undefined {
    const [, name] = /^\/settings\/([^/]+)$/.exec(path) ?? []
    if (name === undefined) return undefined
    try {
      return this.#checkOf?.(decodeName(name)) ?? UNKNOWN
    } catch (error) {
      ignore(error, 'decode a name', 'BAD_ARGUMENTS')
      return UNKNOWN
    }
  }
}
