/** The files of one deployed service: releases, the link `current`, data and a journal. */
import { readFileSync, writeFileSync } from 'node:fs'
import fs from 'node:fs/promises'
import { join } from 'node:path'
import { rootPath } from '../../support.js'

export interface Release {
  readonly version: 'old' | 'new'
  readonly crashesLate?: boolean
  /** It listens, but answers 503 and never says that it is ready. */
  readonly isNeverReady?: boolean
}

export type JournalEvent = 'listening' | 'crashing' | 'put' | 'started' | 'finished'

/** Changes of releases are asynchronous, because the load comes from the same thread. */
export class Site {
  readonly root: string
  readonly port: number
  readonly current: string
  readonly env: { PORT: string; JOURNAL: string; VIVARIUM_DIR: string }

  constructor(root: string, port: number) {
    this.root = root
    this.port = port
    this.current = join(root, 'current')
    this.env = { PORT: `${port}`, JOURNAL: join(root, 'journal'), VIVARIUM_DIR: join(root, 'data') }
    writeFileSync(this.env.JOURNAL, '')
  }

  /** Links a new folder with its own copy of the library. Only the dependencies are shared. */
  async switchTo(release: Release): Promise<void> {
    const folder = join(this.root, release.version)
    const library = join(folder, 'node_modules/vivarium')
    for (const name of ['package.json', 'dist/module'])
      await fs.cp(rootPath(name), join(library, name), { recursive: true })
    await fs.symlink(rootPath('node_modules'), join(library, 'node_modules'))
    await fs.copyFile(new URL('service.js', import.meta.url), join(folder, 'service.mjs'))
    await this.overwrite(release, folder)
    await fs.symlink(folder, `${this.current}.next`)
    await fs.rename(`${this.current}.next`, this.current)
  }

  async overwrite(release: Release, folder: string = this.current): Promise<void> {
    await fs.writeFile(join(folder, 'release.json'), JSON.stringify(release))
  }

  async deleteOldRelease(): Promise<void> {
    await fs.rm(join(this.root, 'old'), { recursive: true })
  }

  /** The values that the service has written for this event, oldest first. */
  journal(event: JournalEvent): string[] {
    const lines = readFileSync(this.env.JOURNAL, 'utf8').split('\n')
    return lines.flatMap((line) => (line.startsWith(event) ? line.slice(event.length + 1) : []))
  }

  /** The workers that have listened and are still alive, oldest first. */
  pids(): number[] {
    return this.journal('listening').map(Number).filter(isAlive)
  }
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
