/** An archive in memory, with a clock that the test sets. */
import type { ArchiveEnv, ArchivingState } from '../../../lib/app/archive/archive-env.js'
import { claimNameOf, nameOf } from '../../../lib/app/archive/listing.js'
import type { ArchiveFiles, Claim } from '../../../lib/app/archive/listing.js'
import { Ownership } from '../../../lib/app/archive/ownership.js'
import type { Source } from '../../../lib/app/tools/restore-record.js'

export const OWN: string = 'a'.repeat(32)
/** At this time, the clock does not raise any epoch. */
export const START = 1_700_000_000_000

export function file(
  generation: number,
  zxid: number,
  suffix = 'backup',
  time: number = START,
): string {
  return nameOf(generation, zxid, time, suffix as 'backup')
}

export class MemoryArchive implements ArchiveEnv {
  readonly stored: Map<string, string> = new Map()
  readonly warnings: string[] = []
  readonly service = 'shop'
  readonly fingerprints = ['fingerprint-aaaa', 'fingerprint-bbbb'] as const
  now: number = START
  isDown = false
  /** This and `source` are in the member's directory. */
  state: ArchivingState | undefined
  source: Source | undefined
  readonly clock: ArchiveEnv['clock'] = { mono: () => this.now - 1e12, wall: () => this.now }
  readonly warn = (text: string): void => void this.warnings.push(text)
  readonly files: ArchiveFiles = {
    list: async () =>
      this.isDown ? Promise.reject(new Error('down')) : [...this.stored.keys()].reverse(),
    read: async (name) => this.stored.get(name)!,
    create: async (name, text) => !this.stored.has(name) && this.stored.set(name, text).has(name),
    delete: async (name) => this.stored.delete(name),
    copy: async (_, to) => void this.add(to),
  }
  readonly ownership: Ownership = new Ownership({
    read: async () => this.state,
    write: async (state) => void (this.state = state),
    sourceOf: () => this.source,
    restoreCommand: (name) => `restore ${name}`,
  })

  add(...names: readonly string[]): this {
    for (const name of names) this.stored.set(name, '')
    return this
  }

  claim(generation: number, more: Partial<Claim> = {}): this {
    this.stored.set(
      claimNameOf(generation),
      JSON.stringify({ format: 2, service: 'shop', clusterId: OWN, epoch: 0, ...more }),
    )
    return this
  }

  namesWith(part: string): string[] {
    return [...this.stored.keys()].filter((name) => name.includes(part)).sort()
  }
}
