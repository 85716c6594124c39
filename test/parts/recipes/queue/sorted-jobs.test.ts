import test from 'ava'
import { Random } from '../../../../lib/core/base/random.js'
import { Job } from '../../../../lib/recipes/queue/table/job.js'
import { SortedJobs } from '../../../../lib/recipes/queue/table/sorted-jobs.js'

const compare = (left: Job, right: Job) =>
  left.priority - right.priority || left.number - right.number

test('a set of jobs stays sorted, in whatever order they come and go', (t) => {
  const random = new Random(1)
  const set = new SortedJobs(compare)
  const jobs: Job[] = []
  for (let step = 0; step < 6000; step++) {
    const isGrowing = step % 1500 < 750
    if (jobs.length === 0 || random.next() < (isGrowing ? 0.8 : 0.2)) {
      jobs.push(new Job(step, undefined, undefined, random.next() < 0.2 ? 1 : 2, 0))
      set.add(jobs.at(-1)!)
    } else set.delete(jobs.splice(random.next() < 0.3 ? 0 : random.integer(jobs.length), 1)[0]!)
    if (step % 25 > 0) continue
    const found = []
    for (; set.first !== undefined; set.skip()) found.push(set.first.number)
    set.rewind()
    t.is(
      found.join(),
      jobs
        .toSorted(compare)
        .map(({ number }) => number)
        .join(),
    )
    t.is(set.size, jobs.length)
  }
})
