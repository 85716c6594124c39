// A real process that is stopped (SIGSTOP) until its sessions have expired, and then continued.
import test from 'ava'
import { PROCESSES, Service } from './service.js'
import type { Report } from './service.js'

// Other tests of this process would keep it from stopping the owner in time.
test.serial(
  'after a long pause, a process has its objects again, and never does a job at the same time as the new owner',
  async (t) => {
    t.timeout(180_000)
    const service = new Service(2000)
    t.teardown(() => service.close())
    await service.until(PROCESSES, ({ kind }) => kind === 'ready')
    const [first] = await service.until(1, ({ kind }) => kind === 'job')
    const owner = first!.process
    service.stop(owner)
    // When another process has the job, the owner's session has expired.
    await service.until(1, ({ kind, process }) => kind === 'job' && process !== owner)
    service.goOn(owner)

    for (const recipe of [
      'Cache',
      'Config',
      'ConfigSet',
      'GroupMembership',
      'PersistentEphemeral',
    ]) {
      for (const kind of ['resumes', 'works']) {
        // On a busy machine the other processes may be blocked for as long, and report `resume`
        // too.
        await service.until(1, (it) => {
          return it.kind === kind && 'recipe' in it && it.recipe === recipe && it.process === owner
        })
      }
    }

    // The former owner is a candidate again, so it gets the job when the others are killed.
    for (const process of [0, 1, 2]) if (process !== owner) await service.kill(process)
    const before = service.reports.length
    const isBack = (report: Report): boolean => report.kind === 'job' && report.process === owner
    await service.until(1, (report) => isBack(report) && service.reports.indexOf(report) >= before)

    const jobs = service.reports.flatMap((report) => (report.kind === 'job' ? [report] : []))
    const late = jobs.filter(({ at, token }) => {
      return jobs.some((newer) => newer.token > token && newer.at < at)
    })
    t.deepEqual(late, [])
  },
)
