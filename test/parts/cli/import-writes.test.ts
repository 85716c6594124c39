// How `vivarium import` sends its steps in batches, and what it learns from a server's replies.
import test from 'ava'
import { aclTexts, parseAcl } from '../../../lib/cli/acl-text.js'
import { Failure } from '../../../lib/cli/failure.js'
import { DirectoryTarget } from '../../../lib/cli/migration/import-directory.js'
import {
  bytesOf,
  sequenceRequests,
  versionRequests,
} from '../../../lib/cli/migration/import-requests.js'
import type { Write } from '../../../lib/cli/migration/import-requests.js'
import {
  DRY_RUN_TARGET,
  ServerTarget,
  refusalOf,
} from '../../../lib/cli/migration/import-target.js'
import { writeSteps } from '../../../lib/cli/migration/import-writes.js'
import type { Step } from '../../../lib/cli/migration/import-znode.js'
import { OPEN_ACL, PERMS } from '../../../lib/core/protocol/acl.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import type { WriteOperation } from '../../../lib/shell/jute/operations.js'
import { failureText } from './recorded-output.js'

const { READ, WRITE, CREATE, DELETE, ADMIN, ALL } = PERMS
const SET: Write = { kind: 'setData', path: '/a', data: undefined, version: 0 }

function step(path: string, writes: Write[] = [SET], more: Partial<Step> = {}, bytes = 0): Step {
  const wanted = { location: `line of ${path}`, acl: OPEN_ACL, data: { length: bytes } }
  return { action: 'set', znode: { path, wanted } as never, requests: () => writes, ...more }
}

/** @param codes The error of each request, by its number. `SIGINT` arrives during that request. */
async function written(steps: Step[], codes: Record<number, string> = {}) {
  const [batches, told, signals] = [[] as number[], [] as string[], new AbortController()]
  let [sent, pending] = [0, 0]
  const send = async (): Promise<void> => {
    const code = codes[sent++]
    batches.push(pending++ === 0 ? 1 : batches.pop()! + 1)
    await Promise.resolve()
    pending -= 1
    if (code === 'SIGINT') signals.abort()
    else if (code !== undefined) throw new Failure(3, code, 'no')
  }
  const report: Parameters<typeof writeSteps>[2] = {
    made: ({ znode }) => void told.push(`made ${znode.path}`),
    unknown: ({ znode }) => void told.push(`unknown ${znode.path}`),
    temporaryAclLeft: ({ path }) => void told.push(`left ${path}`),
  }
  await writeSteps(send, steps, report, signals.signal).catch((error: unknown) => {
    told.push(failureText(error))
  })
  return { batches, told: told.join('; ') }
}

test('a batch ends at 256 requests, 2000 operations or 4 MiB, and before the ACL of its subtree', async (t) => {
  const times = <T>(length: number, one: T): T[] => Array.from({ length }, () => one)
  const multi: Write = { kind: 'multi', operations: times(1000, SET) }
  const acl = (path: string): Step => step(path, [SET, SET], { replacesAcl: true })
  const rows: [Step[], ...number[]][] = [
    [[step('/a', times(513, SET))], 256, 256, 1],
    [[step('/a', times(5, multi))], 2, 2, 1],
    [[step('/a', times(9, SET), {}, 2 ** 20)], 4, 4, 1],
    [[step('/a/b'), acl('/a')], 1, 2],
    [[step('/a'), acl('/a')], 1, 2],
    [[step('/a'), acl('/')], 1, 2],
    [[step('/ab'), acl('/a')], 3],
    [[acl('/'), step('/')], 3],
  ]
  for (const [steps, ...batches] of rows) t.deepEqual((await written(steps)).batches, batches)
})

test('an import stops after the first batch with an error, and reports what may have changed', async (t) => {
  const create = step('/a', [SET], { usesTemporaryAcl: true })
  const setAcl: Write = { kind: 'setACL', path: '/a', acl: OPEN_ACL, version: 0 }
  const replacing = { znode: create.znode, replacesAcl: true }
  const acl = step('/a', [{ ...setAcl, acl: [] }, setAcl], replacing)
  const steps = [create, step('/a/b'), step('/a/c'), acl]
  const [all, no] = ['made /a; made /a/b; made /a/c', ': line of /a: no']
  const rows: [Record<number, string>, string][] = [
    [{}, `${all}; made /a`],
    [{ 0: 'NODE_EXISTS', 2: 'NO_AUTH' }, `made /a/b; 3 NODE_EXISTS${no}`],
    [{ 1: 'NO_AUTH', 2: 'SIGINT' }, 'made /a; made /a/c; left /a; 3 NO_AUTH: line of /a/b: no'],
    [{ 0: 'SESSION_EXPIRED' }, `unknown /a; made /a/b; made /a/c; left /a; 3 SESSION_EXPIRED${no}`],
    [{ 4: 'CONNECTION_LOSS' }, `${all}; made /a; left /a; 3 CONNECTION_LOSS${no}`],
    [{ 2: 'SIGINT' }, `${all}; left /a; 1 INTERRUPTED: the import was interrupted`],
  ]
  for (const [codes, told] of rows) t.like(await written(steps, codes), { told })
})

test('a multi that raises a counter has at most 1000 operations and about 64 KiB', (t) => {
  const sizes = (writes: Iterable<Write>): number[] =>
    Array.from(writes, (one) => (one.kind === 'multi' ? one.operations.length : 1))
  t.deepEqual(sizes(versionRequests('/a', undefined, 0, 2000)()), [1000, 1000])
  t.deepEqual(sizes(versionRequests('/'.padEnd(974, 'a'), undefined, 0, 65)()), [64, 1])
  t.deepEqual(sizes(sequenceRequests('/'.padEnd(958, 'a'), 33)()), [64, 2])
})

/** A server that refuses each request with `code`. */
function serverWith(code: keyof typeof WIRE_ERROR) {
  const [requests, logins] = [[] as Write[], [] as object[]]
  const request = async (write: Write): Promise<object> => {
    requests.push(write)
    if (write.kind !== 'multi' && code !== 'OK') throw refusalOf(WIRE_ERROR[code])
    return { body: { results: [0, WIRE_ERROR[code]].map((err) => ({ kind: 'error', err })) } }
  }
  const addAuth = async (login: object): Promise<number> => logins.push(login)
  return { requests, logins, target: new ServerTarget({ request, addAuth } as never) }
}

function probeText(write: Write | WriteOperation): string {
  if (write.kind === 'multi') return write.operations.map(probeText).join(', ')
  const acl = 'acl' in write && write.acl !== OPEN_ACL ? aclTexts(write.acl) : []
  const numbers = ['version' in write ? write.version : [], 'ttl' in write ? write.ttl : []]
  const text = [write.kind, write.path, ...acl, ...numbers.flat()].join(' ')
  return text.replaceAll(/import-[\da-f]{16}/g, 'unused')
}

test('a server is asked each question once, with a request that cannot succeed', async (t) => {
  const acl = parseAcl('a::r,b::rc')
  const at = (perm: number) => (target: ServerTarget) => target.isAllowedAt('/a', acl, perm)
  const byAcl = (target: ServerTarget) => target.isAllowedByAcl(acl, CREATE, '/a')
  type Code = keyof typeof WIRE_ERROR
  const rows: [(target: ServerTarget) => Promise<boolean>, yes: Code, no: Code, string][] = [
    [(one) => one.acceptsAcl(acl), 'NO_NODE', 'INVALID_ACL', 'create /unused/x a::r b::cr'],
    [(one) => one.acceptsTtl(), 'NO_NODE', 'UNIMPLEMENTED', 'createTTL /unused/x 1'],
    [at(ADMIN), 'BAD_VERSION', 'NO_AUTH', 'setACL /a a::r b::cr -2'],
    [at(WRITE), 'BAD_VERSION', 'NO_AUTH', 'setData /a -2'],
    [at(DELETE), 'NO_NODE', 'NO_AUTH', 'delete /a/unused -2'],
    [at(CREATE), 'BAD_VERSION', 'NO_AUTH', 'create /a/unused, check /a/unused -2'],
    [byAcl, 'BAD_VERSION', 'NO_AUTH', 'create /a/unused a:: b::w, setData /a/unused -2'],
  ]
  const shared = serverWith('NO_NODE')
  for (const [ask, yes, no, probe] of rows) {
    t.true(await ask(serverWith(yes).target))
    t.false(await ask(serverWith(no).target))
    await t.throwsAsync(ask(serverWith('CONNECTION_LOSS').target), { code: 'CONNECTION_LOSS' })
    await Promise.all([ask(shared.target), ask(shared.target)])
    t.deepEqual(shared.requests.splice(0).map(probeText), [probe])
  }
  await shared.target.isAllowedByAcl(acl, CREATE, '/other')
  await shared.target.acceptsAcl(OPEN_ACL)
  t.is(shared.requests.length, 2)
})

test('a server is not asked about small requests, or about what everybody may do', async (t) => {
  const { target, requests } = serverWith('NO_AUTH')
  const acl = parseAcl('a::w,world:anyone:r')
  t.true(await target.isAllowedAt('/a', acl, READ))
  t.true(await target.isAllowedByAcl(acl, READ, '/'))
  for (const bytes of [4096, 4097]) t.true(await target.acceptsRequestSize(bytes))
  t.deepEqual(requests.map(bytesOf), [4097])
  t.false(await target.isAllowedAt('/a', acl, WRITE))
  t.false(await serverWith('CONNECTION_LOSS').target.acceptsRequestSize(4097))
  await t.throwsAsync(serverWith('SESSION_EXPIRED').target.acceptsRequestSize(4097), {
    message: 'SESSION_EXPIRED (-112)',
  })
  await t.notThrowsAsync(serverWith('OK').target.send({ kind: 'multi', operations: [] }))
})

test('a temporary ACL is for the user, or else for everybody only if everybody may read', async (t) => {
  const [known, unknown] = [serverWith('NO_NODE'), serverWith('INVALID_ACL')]
  const own = { perms: ALL, scheme: 'auth', id: '' }
  for (const isPublic of [true, false]) t.deepEqual(await known.target.ownEntry(isPublic), own)
  t.deepEqual([await unknown.target.ownEntry(true)], OPEN_ACL)
  t.deepEqual([...known.logins, ...unknown.logins], [])
  for (const _ of [1, 2]) t.deepEqual(await unknown.target.ownEntry(false), own)
  t.regex(JSON.stringify(unknown.logins), /^\[\{"scheme":"digest","auth":"import:[\da-f]{32}"\}\]$/)
})

test('a dry run and a directory allow everything, and write nothing without a session', async (t) => {
  const directory = new DirectoryTarget('data', {})
  const names = ['acceptsTtl', 'acceptsRequestSize', 'isAllowedAt', 'isAllowedByAcl'] as const
  for (const target of [DRY_RUN_TARGET, directory]) {
    for (const name of names) t.true(await (target[name] as () => Promise<boolean>)(), name)
    t.true(await target.acceptsAcl(OPEN_ACL))
  }
  await t.throwsAsync(DRY_RUN_TARGET.send(SET), { message: /a dry run must not write/ })
  const message = 'no leader in data answers'
  await t.throwsAsync(directory.send(SET), { code: 'CONNECTION_LOSS', message })
})
