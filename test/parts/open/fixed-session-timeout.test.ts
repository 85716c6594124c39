/** The default session timeout of `open`. A shorter one would end the sessions of programs. */
import test from 'ava'
import { deploymentOf } from '../../../lib/open/open-options.js'
import { Variables } from '../../../lib/open/variables.js'

test('an election timeout gives a fixed session timeout to a directory and to a client', (t) => {
  for (const [electionTimeout, ...timeouts] of [
    [undefined, 30_000, 10_000],
    [1000, 30_000, 10_000],
    [6000, 30_000, 20_000],
    [9001, 30_004, 30_004],
    [60_000, 200_000, 200_000],
  ])
    for (const [index, options] of [{}, { connect: 'a' }].entries())
      t.like(deploymentOf({ ...options, electionTimeout }, new Variables({})), {
        options: { sessionTimeout: timeouts[index] },
      })
})
