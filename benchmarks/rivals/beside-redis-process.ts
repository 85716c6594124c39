/**
 * What all processes of beside-redis.ts have in common: the options of a replica, and the answers
 * to orders. Arguments: checkout, directory, the socket of Redis, and the id of a listed member or
 * 0.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Library from 'vivarium'
import { Deadline } from '../harness/deadline.js'
import { listedMember } from '../harness/listed.js'

export type Contender = 'vivarium' | 'redis'

export interface Order<Work = string> {
  readonly contender: Contender
  readonly work: Work
  /** 0 if this process only reports. */
  readonly callers: number
  readonly durationMs: number
  /** This process's share, in a row that does a number of jobs. */
  readonly jobs: number
  /** For a row that mixes writes into its reads. */
  readonly readsPerWrite?: number | undefined
}

export interface Report {
  readonly calls: number
  readonly tookMs: number
  readonly longestWaitMs?: number
  /**
   * The processor time that this process has used since its start, and the last zxid that it has
   * applied.
   */
  readonly cpuMs: number
  readonly zxid: number
  readonly isLeader: boolean
}

export type Count = Pick<Report, 'calls' | 'tookMs' | 'longestWaitMs'>

const [, , checkout = '', dir = '', socket = '', member = '0'] = process.argv
process.on('disconnect', () => process.exit())

/** Empty if Redis is not installed. */
export const redisSocket: string = socket

/** Imports an entry point of the checkout. */
export function load<Module>(name: string): Promise<Module> {
  return import(pathToFileURL(join(checkout, 'dist/module', name)).href) as Promise<Module>
}

export const library: typeof Library = await load('index.js')
export const joinOptions: Omit<Library.JoinOptions, 'resume'> = {
  ...(member === '0' ? { dir } : listedMember(dir, Number(member))),
  sessionTimeout: 60_000,
}

/** Each caller waits for its call to end before it makes the next one. */
export async function countCalls(
  { callers, durationMs }: Order,
  call: (caller: number) => Promise<unknown>,
): Promise<Count> {
  const deadline = new Deadline(durationMs)
  let calls = 0
  const repeat = async (_: unknown, caller: number): Promise<void> => {
    for (; deadline.allowsCall(); calls += 1) await call(caller)
  }
  await Promise.all(Array.from({ length: callers }, repeat))
  return { calls, tookMs: deadline.tookMs }
}

export function takeOrders<Work>(
  zk: Library.Session,
  count: (order: Order<Work>) => Promise<Count>,
): void {
  const reportOf = async (order: Order<Work>): Promise<Report> => {
    const counted = await count(order)
    const { user, system } = process.cpuUsage()
    const { lastZxid: zxid, role } = zk.replica.status()
    return { ...counted, cpuMs: (user + system) / 1000, zxid, isLeader: role === 'leading' }
  }
  process.on('message', (order: Order<Work>) => {
    void reportOf(order).then((report) => process.send?.(report))
  })
  process.send?.(0)
}
