/** The identities of the workload's sessions, and the ACLs and retentions of its znodes. */
import { createHash } from 'node:crypto'
import type { Random } from '../../../../lib/core/base/random.js'
import { OPEN_ACL, PERMS } from '../../../../lib/core/protocol/acl.js'
import type { Acl, Identity } from '../../../../lib/core/protocol/acl.js'
import { CONTAINER } from '../../../../lib/core/protocol/retention.js'
import type { Retention } from '../../../../lib/core/protocol/retention.js'
import type { WorkloadOptions } from '../options.js'

/** An identity and its credentials. */
export interface Person {
  readonly proof: string
  readonly identity: Identity
}

export const PEOPLE: readonly Person[] = ['ann', 'bob'].map((user) => {
  const proof = `${user}:secret`
  const hash = createHash('sha1').update(proof).digest('base64')
  return { proof, identity: { scheme: 'digest', id: `${user}:${hash}` } }
})

/** Draws a user. An anonymous one is as likely as each other one. */
export function drawPerson(random: Random): Person | undefined {
  return random.pick([undefined, ...PEOPLE])
}

/**
 * Draws an ACL. Most grant something to everybody, so that the workload can continue. Some are
 * invalid.
 */
export function drawAcl(random: Random): readonly Acl[] {
  const { identity } = random.pick(PEOPLE)
  const world = (perms: number): Acl => ({ perms, scheme: 'world', id: 'anyone' })
  return random.pick<readonly Acl[]>([
    OPEN_ACL,
    OPEN_ACL,
    [{ perms: PERMS.ALL, ...identity }],
    [world(PERMS.READ), { perms: PERMS.ALL, ...identity }],
    [world(PERMS.ALL - PERMS.CREATE), { perms: PERMS.CREATE, ...identity }],
    [world(PERMS.WRITE | PERMS.CREATE | PERMS.DELETE), { perms: PERMS.ADMIN, ...identity }],
    [{ perms: PERMS.ALL, scheme: 'auth', id: '' }],
    [world(PERMS.READ), { perms: PERMS.ALL, scheme: 'digest', id: 'nobody' }],
  ])
}

/** Draws the retention of a znode that is not ephemeral. It is mostly `undefined`. */
export function drawRetention(
  random: Random,
  { retained, ttlsMs }: WorkloadOptions,
): Retention | undefined {
  if (!random.chance(retained)) return undefined
  return random.chance(0.4) ? CONTAINER : random.pick(ttlsMs)
}
