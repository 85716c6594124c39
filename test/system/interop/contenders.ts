/**
 * Contenders for a lock in Vivarium, Curator and kazoo. The programs of the other two read the line
 * `KIND PATH`, acquire the lock and print `held`. After the next line they release it and print
 * `released`.
 *
 * A third word is an option for kazoo. `unaware`: it has no `extra_lock_patterns`. `renamed`: its
 * znodes get Curator's label.
 */
import '../../guard.js'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import type { Coordinator } from 'vivarium/client'
import { LeaderElection, Lock, ReadWriteLock } from 'vivarium/recipes'
import { rootPath } from '../../support.js'
import type { Scope } from '../../support.js'
import { zooKeeperMissing } from './apache-zookeeper.js'

export type Kind = 'lock' | 'read' | 'write' | 'lead'

/** Resolves when it holds the lock, with the function that releases it. */
export type Contender = (
  kind: Kind,
  path: string,
  option?: 'unaware' | 'renamed',
) => Promise<() => Promise<void>>

const PYTHON = '/usr/bin/python3'
const JARS = [
  'curator-recipes',
  'curator-framework',
  'curator-client',
  'zookeeper',
  'guava',
  'slf4j-nop',
].map((name) => `/usr/share/java/${name}.jar`)

/** Why Curator or kazoo cannot run on this machine; `undefined` if both can. */
export function othersMissing(): string | undefined {
  if (!JARS.every(existsSync)) return "install Debian's package libcurator-recipes-java"
  if (spawnSync('javac', ['-version']).status !== 0) return 'install default-jdk-headless'
  if (spawnSync(PYTHON, ['-c', 'import kazoo']).status !== 0) return 'install python3-kazoo'
  return zooKeeperMissing()
}

export function ours(session: Coordinator): Contender {
  return async (kind, path) => {
    if (kind === 'lead') {
      const leadership = await new LeaderElection(session, path).campaign()
      return () => leadership.resign()
    }
    const lock = kind === 'lock' ? new Lock(session, path) : new ReadWriteLock(session, path)[kind]
    const handle = await lock.acquire()
    return () => handle.release()
  }
}

export function curator(scope: Scope, server: string): Contender {
  const source = rootPath('test/system/interop/Contender.java')
  const small = ['-Xmx128m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']
  return started(scope, 'java', [...small, '-cp', JARS.join(':'), source, server])
}

export function kazoo(scope: Scope, server: string): Contender {
  return started(scope, PYTHON, [rootPath('test/system/interop/contender.py'), server])
}

function started(scope: Scope, program: string, words: readonly string[]): Contender {
  const child = spawn(program, words)
  const gone = once(child, 'close')
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  let errors = ''
  child.stderr.on('data', (text) => (errors += String(text)))
  scope.teardown(async () => {
    child.kill('SIGKILL')
    await gone
  })
  const ask = async (command: string, expected: string): Promise<void> => {
    child.stdin.write(`${command}\n`)
    const line = await lines.next()
    if (line.value !== expected)
      throw new Error(`${program} did not print "${expected}": ${errors}`)
  }
  return async (kind, path, option) => {
    await ask(`${kind} ${path} ${option ?? ''}`, 'held')
    return () => ask('release', 'released')
  }
}
