/**
 * What all recipes rely on, in every kind of session. A session that is `alive` has its ephemerals,
 * and a write with backpressure takes effect once and gets its real outcome.
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { codeOf } from '../../../../lib/core/base/kind.js'
import type { Property } from './frame.js'

export const foundation: Property<Coordinator> = {
  name: 'foundation',
  clients: true,
  start: () => {
    const owners = new Set<Coordinator>()
    const confirmed: string[] = []
    let writes = 0
    const own = async (session: Coordinator, keep: () => Promise<void>): Promise<void> => {
      const made = session.create('/owner', '', { ephemeral: true })
      const code = await made.then(() => undefined, codeOf)
      if (code === 'NODE_EXISTS') return
      await made
      owners.add(session)
      try {
        await keep()
      } finally {
        owners.delete(session)
        await session.delete('/owner')
      }
    }
    return {
      use: async (user) => {
        while (user.goesOn()) {
          const session = user.session.current.patient
          const name = `write-${(writes += 1)}-`
          const keepMs = user.dice.integer(user.dice.chance(0.2) ? 3000 : 50)
          try {
            await session.create(`/${name}`, '', { sequential: true })
            confirmed.push(name)
            await own(session, () => user.sleep(keepMs))
            user.achieved += 1
          } catch (error) {
            if (session.endReason === undefined) throw error
          }
          await user.sleep(user.dice.integer(200))
        }
      },
      violation: () => {
        const alive = [...owners].filter((session) => session.alive).map(({ id }) => id)
        return alive.length > 1
          ? `sessions ${alive.join(' and ')} are sure of one znode`
          : undefined
      },
      leftover: (session) => {
        const names = session.getChildrenSync('/').children.map((name) => name.replace(/\d+$/, ''))
        const twice = names.find((name, index) => names.indexOf(name) !== index)
        if (twice !== undefined) return `${twice} took effect twice`
        const lost = confirmed.find((name) => !names.includes(name))
        return lost === undefined ? undefined : `${lost} was lost`
      },
    }
  },
}
