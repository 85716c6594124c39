/** Three listed members on one machine, linked by Unix sockets. */
import { join } from 'node:path'
import type { JoinOptions } from 'vivarium'

export function listedMember(dir: string, id: number): JoinOptions {
  const addressOf = (each: number): string => `unix:${join(dir, `${each}.sock`)}`
  const peers = Object.fromEntries([1, 2, 3].map((each) => [each, addressOf(each)]))
  return { dir: join(dir, String(id)), id, listen: addressOf(id), peers }
}
