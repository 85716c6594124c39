/** The links of a host after the voters have changed. */
import test from 'ava'
import type { Member } from '../../../lib/core/protocol/member.js'
import { Admission } from '../../../lib/shell/host/admission.js'

function memberOf(replicaId: number, databaseId: string, voterIds: readonly number[]): Member {
  return {
    protocol: 4,
    clusterId: 'cluster',
    replicaId,
    voterIds,
    databaseId,
    incarnation: 1,
    incarnationKey: 1,
    role: 'voter',
    empty: false,
    process: undefined,
    address: undefined,
  }
}

test('a new voter gets its link although another database was linked under its id', (t) => {
  const admission = new Admission([1])
  const [stranger, member] = [memberOf(4, 'a', [1]), memberOf(4, 'b', [1])]
  t.regex(admission.idConflictOf(member, [stranger]) ?? '', /another process is linked/)
  admission.changed([1, 4])
  t.is(admission.idConflictOf(member, [stranger]), undefined)
})
