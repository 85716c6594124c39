/** Fills a server with znodes of all kinds by requests of all kinds, and reads its whole tree. */
import { Random } from '../../../lib/core/base/random.js'
import { ClientError, connect } from '../jute/one-connection.js'
import type { Askable, ZooKeeperClient } from '../jute/one-connection.js'
import { CREATE_FLAGS } from '../../../lib/shell/jute/opcodes.js'
import type { WireAcl, WireStat } from '../../../lib/shell/jute/records.js'
import { OPEN_ACL } from '../../../lib/core/protocol/acl.js'
import { joinPath } from '../../../lib/core/protocol/path.js'

const AT_ONCE = 50
const YEAR_MS = 365 * 86_400_000

export interface SeenZnode {
  /** The data as hexadecimal digits. */
  readonly data: string | undefined
  readonly acl: readonly WireAcl[]
  readonly stat: WireStat
}

export function connectAsSuperuser(port: number): Promise<ZooKeeperClient> {
  const auth = [{ scheme: 'digest', auth: 'super:secret' }]
  return connect({ host: '127.0.0.1', port, timeoutMs: 60_000, auth })
}

/**
 * Writes until the server has `count` more znodes. Many requests are refused, and many sessions end
 * with ephemerals.
 */
export async function fill(port: number, count: number, seed: number): Promise<void> {
  const random = new Random(seed)
  const paths = new Set(['/'])
  for (let round = 0; paths.size <= count; round++) {
    const client = await connectAsSuperuser(port)
    for (let batch = 0; batch < 10 && paths.size <= count; batch++) {
      const known = [...paths]
      const requests = Array.from({ length: AT_ONCE }, () => requestFor(random, known))
      await Promise.all(requests.map((request) => send(client, request, paths)))
    }
    await client.close()
  }
}

async function send(client: ZooKeeperClient, request: Askable, paths: Set<string>): Promise<void> {
  try {
    const { body } = await client.request(request)
    if (request.kind === 'delete') paths.delete(request.path)
    if (!('flags' in request) || request.flags === CREATE_FLAGS.ephemeralSequential) return
    if (body !== undefined && 'path' in body) paths.add(body.path)
  } catch (error) {
    if (!(error instanceof ClientError) || error.code === 'CONNECTION_LOSS') throw error
  }
}

function requestFor(random: Random, known: readonly string[]): Askable {
  // Half of the requests go to a few znodes, so that these change while a snapshot is written.
  const path = random.pick(random.chance(0.5) ? known.slice(0, 12) : known)
  const child = joinPath(path, random.pick(['a', 'b', 'käse', '名前', `n${random.integer(1000)}`]))
  const data = dataFor(random)
  const create = { path: child, data, acl: aclFor(random), flags: 0 }
  const requests: readonly Askable[] = [
    { kind: 'create', ...create },
    { kind: 'create2', ...create },
    { kind: 'create', ...create, flags: CREATE_FLAGS.persistentSequential },
    { kind: 'create2', ...create, flags: CREATE_FLAGS.persistentSequential },
    { kind: 'create2', ...create, flags: CREATE_FLAGS.ephemeralSequential },
    { kind: 'createContainer', ...create, flags: CREATE_FLAGS.container },
    { kind: 'createTTL', ...create, flags: CREATE_FLAGS.persistentTTL, ttl: YEAR_MS },
    { kind: 'setData', path, data, version: -1 },
    { kind: 'setACL', path, acl: create.acl, version: -1 },
    { kind: 'delete', path: path === '/' ? child : path, version: -1 },
    {
      kind: 'multi',
      operations: [
        { kind: 'create', ...create },
        { kind: 'create', ...create, path: `${child}/inner` },
        { kind: 'setData', path, data, version: -1 },
        { kind: 'delete', path: `${child}/inner`, version: -1 },
        { kind: 'delete', path: child, version: -1 },
        { kind: 'check', path, version: random.chance(0.8) ? -1 : 1e6 },
      ],
    },
  ]
  return random.pick(requests)
}

function dataFor(random: Random): Uint8Array | undefined {
  if (random.chance(0.1)) return undefined
  if (random.chance(0.01)) return Buffer.alloc(70_000, `text ${random.uint32()}`)
  return Uint8Array.from({ length: random.integer(100) }, () => random.integer(256))
}

function aclFor(random: Random): readonly WireAcl[] {
  if (random.chance(0.6)) return OPEN_ACL
  return [
    { perms: random.integer(32), scheme: 'digest', id: `user${random.integer(1000)}:hash=` },
    { perms: random.pick([0, 1]), scheme: 'ip', id: '10.0.0.0/8' },
  ]
}

/** Reads every znode. */
export async function readTree(client: ZooKeeperClient): Promise<Map<string, SeenZnode>> {
  const tree = new Map<string, SeenZnode>()
  const visit = async (path: string): Promise<void> => {
    const [{ body: content }, { body: access }, { body: list }] = await Promise.all([
      client.request({ kind: 'getData', path, watch: false }),
      client.request({ kind: 'getACL', path }),
      client.request({ kind: 'getChildren', path, watch: false }),
    ])
    const data = content.data && Buffer.from(content.data).toString('hex')
    tree.set(path, { data, acl: access.acl, stat: content.stat })
    await Promise.all(list.children.map((name) => visit(joinPath(path, name))))
  }
  await visit('/')
  return tree
}

/** Creates a sequential child under each of the znodes. Returns the paths of the children. */
export function nextSequential(
  client: ZooKeeperClient,
  paths: readonly string[],
): Promise<string[]> {
  const common = { data: undefined, acl: OPEN_ACL, flags: CREATE_FLAGS.persistentSequential }
  const made = paths.map(async (parent) => {
    const path = joinPath(parent, 'next-')
    return (await client.request({ kind: 'create', path, ...common })).body.path
  })
  return Promise.all(made)
}
