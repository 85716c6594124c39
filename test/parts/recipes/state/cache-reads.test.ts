// `Cache.get` skips its checks for known entries. It must still answer like `getDataSync`.
import { isDeepStrictEqual } from 'node:util'
import test from 'ava'
import { codeOf } from '../../../../lib/core/base/kind.js'
import { Random } from '../../../../lib/core/base/random.js'
import { op } from '../../../../lib/index.js'
import type { Session } from '../../../../lib/index.js'
import { Cache } from '../../../../lib/recipes/index.js'
import { ensemble } from '../../../virtual-time.js'
import { IS_THOROUGH } from '../../../thorough.js'

const TEXT = { encoding: 'utf8' } as const
const PATHS = ['/app', '/app/a', '/app/b', '/app/a/c']
const USAGE = '/zookeeper/quota/app/zookeeper_stats'
const ACLS = [
  [{ scheme: 'world', id: 'anyone', perms: 31 }],
  [{ scheme: 'world', id: 'anyone', perms: 30 }],
  [{ scheme: 'auth', id: '', perms: 31 }],
]

function read(zk: Session, path: string): unknown {
  try {
    return zk.getDataSync(path, TEXT)
  } catch (error) {
    return ['NO_NODE', 'NO_AUTH'].includes(String(codeOf(error))) ? undefined : 'unreadable'
  }
}

for (let seed = 1; seed <= (IS_THOROUGH ? 100 : 4); seed++) {
  test(`Cache.get equals getDataSync across ACLs, listeners and expiries (seed ${seed})`, async (t) => {
    const world = await ensemble({ seed, size: 1, observers: 1 })
    t.teardown(() => world.close())
    const dice = new Random(seed)
    const writer = await world.join(1)
    let reader = await world.join(2, { resume: seed % 2 === 0 })
    await writer.addAuth('digest', 'user:secret')
    await writer.createPath('/app/a/c')
    await writer.setQuota('/app', { hardCount: 100 })
    await reader.sync()
    const wrong: string[] = []
    let found = 0
    const compare = (when: string) => (): void => {
      for (const path of [...PATHS, USAGE].filter(() => cache.live && dice.chance(0.7))) {
        const [expected, entry] = [read(reader, path), cache.get(path)]
        if (entry !== undefined) found += 1
        // The usage of a quota has no version, so the cache follows only its stat.
        const actual = path === USAGE ? { ...(expected as object), stat: entry?.stat } : entry
        if (expected !== 'unreadable' && !isDeepStrictEqual(actual, expected))
          wrong.push(`${path} ${when}`)
      }
    }
    for (const path of PATHS) await reader.addWatch(path, 'persistent', compare('in a watch'))
    const cache: Cache<'utf8'> = new Cache(reader, '/', TEXT).on('change', compare('in a listener'))
    cache.on('resume', (next) => {
      if (!reader.resumes) reader = next
      compare('at the resume')()
    })
    for (let step = 0; step < 120; step++) {
      const [path, other, data] = [dice.pick(PATHS), dice.pick(PATHS), 'x'.repeat(step)]
      const expiring = step % 40 === 20 ? world.expire(reader) : undefined
      if (step === 90) await reader.addAuth('digest', 'user:secret')
      const write = dice.pick<() => Promise<unknown>>([
        () => writer.setData(path, data),
        () => writer.multi([op.setData(path, data), op.setData(other, data)]),
        () => writer.createPath(path, data),
        () => writer.create(path, data, { acl: dice.pick(ACLS) }),
        () => reader.create('/app/b', data, { ephemeral: true }),
        () => writer.delete(path),
        () => writer.setACL(path, dice.pick(dice.chance(0.5) ? ACLS : [ACLS[0]!])),
      ])
      await expiring
      await Promise.allSettled([write(), world.advance(dice.integer(20))])
      compare(`after step ${step}`)()
    }
    t.deepEqual(wrong, [])
    t.true(found > 100)
  })
}
