// The steps that `vivarium import` plans for a file and a target, its losses, and its refusals.
import test from 'ava'
import { aclTexts, parseAcl } from '../../../lib/cli/acl-text.js'
import { planImport } from '../../../lib/cli/migration/import-plan.js'
import { LARGE_BYTES, temporaryChildOf } from '../../../lib/cli/migration/import-requests.js'
import type { Write } from '../../../lib/cli/migration/import-requests.js'
import { scanTarget } from '../../../lib/cli/migration/import-scan.js'
import { DRY_RUN_TARGET } from '../../../lib/cli/migration/import-target.js'
import type { ImportTarget } from '../../../lib/cli/migration/import-target.js'
import type { PlanContext, Step } from '../../../lib/cli/migration/import-znode.js'
import { OPEN_ACL } from '../../../lib/core/protocol/acl.js'
import { IMPLICIT_PARENT } from '../../../lib/core/protocol/retention.js'
import type { WriteOperation } from '../../../lib/shell/jute/operations.js'
import type { WireAcl } from '../../../lib/shell/jute/records.js'
import { readerOf, wantedOf } from './import-fakes.js'
import type { Znodes } from './import-fakes.js'
import { failureText } from './recorded-output.js'

type Options = Partial<PlanContext & ImportTarget>

const LARGE = 'x'.repeat(LARGE_BYTES + 1)
const CHILD = { path: '/a/b' }
const RAISING = { raisesExisting: true }

/** An ACL that gives the importing user these permissions, and others none. */
const may = (perms: string): { acl: string[] } => ({ acl: [`me::${perms}`] })
const a = (fields: object = {}): object => ({ path: '/a', ...fields })
const forbidden = (what: string): string =>
  `1 NO_AUTH: f:1: this user may not ${what}: set VIVARIUM_AUTH, or use --dir`

function allows(acl: readonly WireAcl[], perm: number): boolean {
  return acl.some(({ perms }) => (perms & perm) !== 0)
}

/** A write as `DATA@VERSION` or `ACL@VERSION`, and a multi in brackets. */
function textOf(write: Write | WriteOperation): string {
  if (write.kind === 'multi') return `[${write.operations.map(textOf).join(' ')}]`
  if (write.kind === 'setACL') return `${aclTexts(write.acl).join()}@${write.version}`
  if (!('data' in write) || write.kind === 'create') return write.kind
  const size = write.data?.length ?? 0
  const data = size > 99 ? `${size}B` : String(Buffer.from(write.data ?? Buffer.from('-')))
  if (write.kind === 'setData') return `${data}@${write.version}`
  const acl = write.acl === OPEN_ACL ? [] : aclTexts(write.acl)
  return [write.kind, data, ...acl, ...('ttl' in write ? [write.ttl] : [])].join(' ')
}

function stepText({ action, znode, requests, raises = 0, ...flags }: Step): string {
  const writes = raises > 9 ? '…' : Array.from(requests(), textOf).join(', ')
  const marks = Object.entries(flags).flatMap(([name, value]) => (value ? ` (${name})` : []))
  return `${action} ${znode.path}${raises > 0 ? ` +${raises}` : ''}: ${writes}${marks.join('')}`
}

/** Returns the losses and then the steps, or the refusal. The target refuses the ACL id `b`. */
async function plan(lines: object[], znodes: Znodes = {}, own: Options = {}): Promise<string[]> {
  const reader = readerOf(znodes)
  const target: ImportTarget = {
    ...DRY_RUN_TARGET,
    acceptsAcl: async (acl) => acl.length <= 128 && acl.every(({ id }) => id !== 'b'),
    isAllowedAt: async (path, _, perm) => allows((await reader.settings(path)).acl, perm),
    // Like a server, it needs an existing parent under which the user may create a probe.
    isAllowedByAcl: async (acl, perm, parent) =>
      allows(acl, perm) && allows((await reader.settings(parent)).acl, 4),
    ownEntry: async (isPublic) => parseAcl(`own:${isPublic ? 'public' : 'secret'}:cdrwa`)[0]!,
    ...own,
  }
  const losses: string[] = []
  const lose = (_: unknown, what: string): void => void losses.push(what)
  const context = { target, raiseMax: 2e6, raisesExisting: false, lose, ...own }
  try {
    const scan = await scanTarget(reader, '/', await wantedOf(lines))
    const steps = await planImport(context, reader, scan)
    return [...losses, ...steps.map(stepText)]
  } catch (error) {
    return [failureText(error)]
  }
}

async function actions(...args: Parameters<typeof plan>): Promise<string> {
  return (await plan(...args)).map((line) => line.replace(/( \+\d+)?: .*/, '')).join('; ')
}

test('a new znode is created with its kind, and its counters are raised around its children', async (t) => {
  const parent = a({ data: 'x', version: 2, aclVersion: 2, sequence: 3, ...may('cdwa') })
  t.deepEqual(await plan([parent, { path: '/c', ttl: 5 }, { ...CHILD, container: true }]), [
    'create /a: create2 x me::cdwa',
    'version /a +2: [-@0 x@1]',
    'create /a/b: createContainer -',
    'sequence /a +4: [create delete create delete]',
    'acl /a +1: me::cdwa@0, me::cdwa@1',
    'create /c: createTTL - 5',
  ])
  t.is(await actions([{ path: '/a/b/c' }, a()], { '/a/b': {} }), 'create /a; create /a/b/c')
})

test('a new znode gets a temporary ACL only if its own forbids a write of the import', async (t) => {
  for (const [fields, children, enough, ...lacking] of [
    [{}, [], 'r'],
    [{}, [CHILD], 'c', 'drwa'],
    [{ sequence: 1 }, [], 'cd', 'crwa', 'drwa'],
    [{ version: 1 }, [], 'w', 'cdra'],
    [{ aclVersion: 1 }, [], 'a', 'cdrw'],
  ] as const) {
    const create = async (perms: string): Promise<unknown> =>
      (await plan([a({ ...fields, ...may(perms) }), ...children]))[0]
    t.is(await create(enough), `create /a: create2 - me::${enough}`)
    const temporary = /^create \/a: create2 - own:secret:cdrwa me::\w+ \(usesTemporaryAcl\)$/
    for (const perms of lacking) t.regex(String(await create(perms)), temporary)
  }
  t.deepEqual(await plan([a({ acl: ['world:anyone:r'] }), { ...CHILD, version: 1 }]), [
    'create /a: create2 - own:public:cdrwa world:anyone:r (usesTemporaryAcl)',
    'create /a/b: create2 -',
    'version /a/b +1: -@0',
    'acl /a: world:anyone:r@0 (replacesAcl)',
  ])
  const full = Array.from({ length: 128 }, (_, id) => `me:${id}:r`)
  t.regex((await plan([a({ acl: full }), CHILD]))[0]!, /own:secret:cdrwa me:0:r .* me:126:r \(/)
})

test('large data is written once, and at most 1 GiB is rewritten to raise its version', async (t) => {
  t.deepEqual(await plan([a({ data: LARGE, version: 3 }), { path: '/b', data: LARGE }]), [
    'create /a: create2 -',
    'version /a +2: [-@0 -@1]',
    'set /a: 262145B@2',
    'create /b: create2 262145B',
  ])
  t.is(await actions([a({ data: LARGE.slice(1), version: 1 })]), 'create /a; version /a')
  const half = 'x'.repeat(2 ** 19)
  const raised = (data: string, before: string, by: number): Promise<string> =>
    actions([a({ data, version: by + 1 })], { '/a': { data: before } }, RAISING)
  const lost = 'its version, because its 524288 bytes would be written 2049 times'
  t.is(await raised(half, 'old', 2048), 'set /a; version /a')
  t.is(await raised(half, 'old', 2049), `${lost}; set /a`)
  t.is(await raised(half, '', 2049), 'version /a; set /a')
  t.is(await raised(LARGE.slice(1), 'old', 4097), 'set /a; version /a')
})

test('an existing znode gets only what differs, with the versions that it has', async (t) => {
  const stat = { version: 4, aversion: 6, cversion: 3, numChildren: 1 }
  const old = { '/a': { ...stat, data: 'old', acl: ['me::cdwa', 'you::r'] } }
  const same = a({ data: 'old', version: 4, aclVersion: 6, acl: ['you::r', 'me::cdwa', 'you::r'] })
  t.deepEqual(await plan([{ ...same, sequence: 2 }], old), [])
  const changed = a({ data: 'new', version: 7, aclVersion: 8, sequence: 4, ...may('cd') })
  t.deepEqual(await plan([changed, CHILD], old, RAISING), [
    'set /a: new@4',
    'version /a +2: [-@5 new@6]',
    'acl /a +1: me::cdwa,you::r@6, me::cd@7 (replacesAcl)',
    'create /a/b: create2 -',
    'sequence /a +2: [create delete]',
  ])
  const exists = 'because the znode exists already (see --raise-existing): it will be'
  t.deepEqual((await plan([changed, CHILD], old)).slice(0, 4), [
    `its version 7, ${exists} 5`,
    `its ACL version 8, ${exists} 7`,
    `its sequence counter 4, ${exists} 3`,
    'set /a: new@4',
  ])
  t.deepEqual(await plan([a({ data: 'new', version: 6 })], { '/a': stat }, RAISING), [
    'version /a +1: -@4',
    'set /a: new@5',
  ])
})

test('the changes of an existing znode come in an order that its old and new ACL allow', async (t) => {
  const lost = (name: string): string => `its ${name}, because its ACL forbids raising it`
  for (const [before, after, fields, children, expected] of [
    ['wa', 'c', { data: 'x' }, [CHILD], 'set /a; acl /a; create /a/b'],
    ['ca', 'w', { data: 'x' }, [CHILD], 'create /a/b; acl /a; set /a'],
    ['cda', 'c', { sequence: 1 }, [], 'sequence /a; acl /a'],
    ['a', 'w', { version: 1 }, [], 'acl /a; version /a'],
    ['a', 'r', {}, [], 'acl /a'],
    ['c', 'c', {}, [CHILD], 'create /a/b'],
    ['r', 'r', {}, [], ''],
    ['cdra', 'cdra', { version: 1 }, [], lost('version')],
    ['cdrw', 'cdrw', { aclVersion: 1 }, [], lost('ACL version')],
    ['crwa', 'crwa', { sequence: 1 }, [], lost('sequence counter')],
    ['drwa', 'drwa', { sequence: 1 }, [], lost('sequence counter')],
    ['cdrw', 'r', {}, [], '1 NO_AUTH'],
  ] as const) {
    const lines = [a({ ...fields, ...may(after) }), ...children]
    t.is(await actions(lines, { '/a': may(before) }, RAISING), expected, `${before} to ${after}`)
  }
  const below = { '/': may('r'), '/a': may('ca') }
  t.is(await actions([a(may('c')), CHILD], below), 'acl /a; create /a/b')
  t.is(await actions([a(may('r')), CHILD], { '/a': may('r'), '/a/b': {} }), '')
})

test('a counter is raised up to the limits, also across an overflow, and never lowered', async (t) => {
  const version = (goal: number, from: number): Promise<string[]> =>
    plan([a({ version: goal })], { '/a': { version: from } }, { ...RAISING, raiseMax: 10 })
  t.deepEqual(await version(11, 1), ['version /a +10: …'])
  t.deepEqual(await version(-(2 ** 31), 2 ** 31 - 1), ['version /a +1: -@2147483647'])
  t.deepEqual(await version(0, 1), ['its version 0, because it cannot go back: it will be 1'])
  const far = 'because it would have to grow by more than 10 (see --raise-max): it will be 1'
  t.deepEqual(await version(12, 1), [`its version 12, ${far}`])
  const numbered = (last: number, fields = {}, own: Options = {}): Promise<string[]> =>
    plan([a(fields), { path: `/a/${String(last).padStart(10, '0')}` }], { '/a': {} }, own).then(
      (lines) => lines.filter((line) => !line.startsWith('create')),
    )
  t.deepEqual(await numbered(10, {}, { raiseMax: 10 }), ['sequence /a +20: …'])
  t.deepEqual(await numbered(11, {}, { raiseMax: 10 }), [`its sequence counter 12, ${far}`])
  t.regex((await numbered(0, { sequence: 2 })).join(), /^its sequence counter 2, because the znode/)
  t.deepEqual(await numbered(1e6), ['sequence /a +2000000: …'])
  t.deepEqual(await numbered(1e6 + 1, { sequence: 1e6 + 2 }), ['sequence /a +2000002: …'])
  t.deepEqual(await numbered(1e6 + 1), [
    'its sequence counter 1000002, because only the names of its children suggest that number (add "sequence":1000002 to its line): it will be 1',
  ])
  const path = '/'.padEnd(4097 - temporaryChildOf('/').length, 'x')
  t.like(await plan([{ path, sequence: 1 }]), [
    'its sequence counter 1, because its path is too long: it will be 0',
  ])
})

test('a kind that the target cannot give to a znode is a loss, and a missing TTL a refusal', async (t) => {
  const other = 'its kind, because it exists with another one'
  const implicit = { retention: IMPLICIT_PARENT }
  for (const [found, fields, expected] of [
    [{ ephemeralOwner: 7 }, {}, 'its kind, because it exists as an ephemeral'],
    [{}, { ttl: 5 }, ''],
    [{ retention: 5 }, { ttl: 5 }, ''],
    [{ retention: 5, version: 1 }, {}, other],
    [implicit, {}, other],
    [{ ...implicit, version: 1 }, {}, ''],
    [{ ...implicit, aversion: 1 }, {}, ''],
    [{ ...implicit, version: 1 }, { container: true }, other],
  ] as const)
    t.is(await actions([a(fields)], { '/a': found }), expected)
  const withoutTtl = { acceptsTtl: async () => false }
  t.deepEqual(await plan([a({ scaffold: true }), { ...CHILD, container: true }], {}, withoutTtl), [
    'its kind, because the server has no times to live: it stays when it is empty',
    'create /a: create2 -',
    'create /a/b: createContainer -',
  ])
  t.deepEqual(await plan([{ path: '/b' }, a({ ttl: 1 })], {}, withoutTtl), [
    '1 UNIMPLEMENTED: f:2: the server has no times to live: set extendedTypesEnabled=true in its zoo.cfg, or remove "ttl" from the line',
  ])
})

test('the first line that the target would refuse is named with the reason', async (t) => {
  const entry = '1 INVALID_ACL: f:1: the ACL entry'
  const parent = 'f:1: /a, the parent of /a/b, is'
  const hidden = '1 NO_AUTH: f:1: /a exists and may not be read: set VIVARIUM_AUTH, or use --dir'
  const long = `x:${'i'.repeat(131_068)}:r`
  const size = (entries: number, length: number): string =>
    `1 INVALID_ACL: f:1: the ACL has ${entries} entries and ${length} characters; the limits are 128 entries and 8192 bytes`
  const rows: [object[], Znodes, string][] = [
    [[CHILD], {}, '1 NO_NODE: f:1: /a, the parent of /a/b, neither exists nor is in the file'],
    [[CHILD], { '/a': { ephemeralOwner: 7 } }, `1 NO_CHILDREN_FOR_EPHEMERALS: ${parent} ephemeral`],
    [[CHILD], { '/a': { error: 'CONNECTION_LOSS' } }, '1 CONNECTION_LOSS: /a'],
    [[a()], { '/a': { error: 'CONNECTION_LOSS' } }, '1 CONNECTION_LOSS: /a'],
    [[a(), CHILD], { '/a': { error: 'NO_AUTH' }, '/a/b': { error: 'NO_AUTH' } }, hidden],
    [[CHILD], { '/a': may('drwa') }, forbidden('create /a/b')],
    [[a()], { '/a': may('cdrw') }, forbidden('change the ACL of /a')],
    [[a({ data: 'x', ...may('r') })], { '/a': may('cdra') }, forbidden('set the data of /a')],
    [[a(may('r')), CHILD], { '/a': may('drwa') }, forbidden('create children of /a')],
    [
      [a({ acl: ['x::r', 'x:b:r'] })],
      {},
      `${entry} "x:b:r" has an unknown scheme or an invalid id`,
    ],
    [[a({ acl: ['auth:b:r'] })], { '/a': {} }, `${entry} "auth:b:r" needs VIVARIUM_AUTH`],
    [[a({ acl: Array.from({ length: 129 }, () => 'x::r') })], {}, size(129, 644)],
    [[a({ acl: [`x${long}`] })], {}, size(1, 131_073)],
    [[a({ acl: [long, 'x:b:r'] })], {}, size(2, 131_078)],
  ]
  for (const [lines, znodes, expected] of rows) t.deepEqual(await plan(lines, znodes), [expected])
  t.is(await actions([a({ acl: [long] })]), 'create /a')
  t.is(await actions([a({ acl: ['x:b:r'] })], { '/a': { acl: ['x:b:r'] } }), '')
  const isAllowedAt = async (): Promise<boolean> => true
  t.is(await actions([CHILD], { '/a': { error: 'NO_AUTH' } }, { isAllowedAt }), 'create /a/b')
  const small = { acceptsRequestSize: async () => false }
  t.deepEqual(await plan([a(), { path: '/b', data: 'x' }, { path: '/c', data: 'y' }], {}, small), [
    '1 DATA_TOO_LARGE: f:2: the server closes the connection at a request of 54 bytes, which /b needs: raise its jute.maxbuffer, or use --dir',
  ])
  t.deepEqual(await plan([{ path: '/' }], {}, small), [])
})

test('quotas are set last, unless they are there already or cannot be set', async (t) => {
  const [root, quota] = ['/zookeeper/quota', { count: 5 }]
  const znodes = {
    [root]: {},
    [`${root}/a`]: {},
    [`${root}/a/b`]: {},
    [`${root}/a/b/zookeeper_limits`]: { data: 'count=5,bytes=-1' },
    [`${root}/a/b/zookeeper_stats`]: {},
    '/a': {},
    '/a/b': {},
  }
  const lines = [{ ...CHILD, quota: { hardCount: 6 } }, a({ path: '/a/bc', quota })]
  t.deepEqual(await plan(lines, znodes), [
    'create /a/bc: create2 -',
    'quota /a/b: [count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=6@-1 count=0,bytes=0@-1]',
    'quota /a/bc: [create create create]',
  ])
  const nested = 'its quota, because it would be nested with that of /a/b'
  const denied = `its quota, because this user may not change ${root}`
  const tooLong = 'its quota, because its path is too long'
  for (const [path, more, expected] of [
    ['/a/b', {}, ''],
    ['/a', {}, nested],
    ['/a/b/c', {}, nested],
    ['/', {}, 'its quota, because the root cannot have one'],
    ['/c', { [root]: may('drwa') }, denied],
    ['/c', { [root]: { error: 'NO_AUTH' } }, denied],
    ['/'.padEnd(4064, 'x'), {}, tooLong],
    ['/c'.repeat(999), {}, tooLong],
    ['/c'.repeat(998), {}, `quota ${'/c'.repeat(998)}`],
  ] as const)
    t.is(await actions([{ path, quota }], { ...znodes, [path]: {}, ...more }), expected)
})
