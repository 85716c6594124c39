/** Bugs to plant in a queue's schedules (planted.ts). */
import type { PlantedBug } from './planted-list.js'

export const QUEUE_SCHEDULES_PLANTED: readonly PlantedBug[] = [
  {
    name: 'schedules-own-clock',
    recipe: 'queue-schedules',
    bug: "a worker's own clock decides what is due",
    file: 'queue/schedules/schedule-runner.js',
    edits: [
      ['await fetchNow(session, queue)', '(await fetchNow(session, queue), session.clock.wall())'],
    ],
  },
  {
    name: 'schedules-early',
    recipe: 'queue-schedules',
    bug: 'a job is put shortly before its time',
    file: 'queue/schedules/schedule-runner.js',
    edits: [['Infinity) <= now)', 'Infinity) <= now + 500)']],
  },
  {
    name: 'schedules-two-txns',
    recipe: 'queue-schedules',
    bug: 'the job is put after the txn that advances its schedule',
    file: 'queue/schedules/scheduled-put.js',
    edits: [
      [
        'const ops = [...advance, ...job];',
        'await multiInFolders(session, advance, true); const ops = job;',
      ],
    ],
  },
  {
    name: 'schedules-unguarded',
    recipe: 'queue-schedules',
    bug: 'a worker writes although the schedule has changed or was replaced',
    file: 'queue/schedules/scheduled-put.js',
    edits: [
      [
        'const advance = [check, op.delete(timer), ...writes];',
        'await session.patient.delete(timer).catch(() => undefined); const advance = writes;',
      ],
    ],
  },
  {
    name: 'schedules-rewritten',
    recipe: 'queue-schedules',
    bug: 'the same call writes again',
    file: 'queue/schedules/schedule-calls.js',
    edits: [['old.data.equals(data)', 'false']],
  },
  {
    name: 'schedules-value-ignored',
    recipe: 'queue-schedules',
    bug: 'a call that changes only the value does nothing',
    file: 'queue/schedules/schedule-calls.js',
    edits: [['old.data.equals(data)', 'true']],
  },
  {
    name: 'schedules-phase-lost',
    recipe: 'queue-schedules',
    bug: 'a changed value moves the next time',
    file: 'queue/schedules/schedule-calls.js',
    edits: [['const nextAt = keepsTimes', 'const nextAt = false']],
  },
  {
    name: 'schedules-unordered',
    recipe: 'queue-schedules',
    bug: 'calls for one id overtake each other',
    file: 'queue/schedules/schedule-calls.js',
    edits: [['serialized(session, path,', 'serialized(session, path + session.uniqueId()[1],']],
  },
  {
    name: 'schedules-timer-left',
    recipe: 'queue-schedules',
    bug: 'a change leaves the previous timer behind',
    file: 'queue/schedules/schedule-calls.js',
    edits: [['[check, op.delete(timer)]', '[check]']],
  },
  {
    name: 'schedules-late-is-missed',
    recipe: 'queue-schedules',
    bug: 'a worker that is slightly late loses times',
    file: 'queue/schedules/schedule-times.js',
    edits: [['Math.min(since, now)', 'now']],
  },
  {
    name: 'schedules-all-made-up',
    recipe: 'queue-schedules',
    bug: 'each missed time gets a job',
    file: 'queue/schedules/schedule-times.js',
    edits: [['following <= missedUntil', 'false']],
  },
  {
    name: 'schedules-never-skipped',
    recipe: 'queue-schedules',
    bug: "`missed: 'skip'` is ignored",
    file: 'queue/schedules/schedule-times.js',
    edits: [["missed === 'skip'", 'false']],
  },
  {
    name: 'schedules-drift',
    recipe: 'queue-schedules',
    bug: 'an interval counts from the put after missed times',
    file: 'queue/schedules/schedule-times.js',
    edits: [['ms - ((ms - first) % everyMs)', 'ms']],
  },
  {
    name: 'schedules-overlap',
    recipe: 'queue-schedules',
    bug: '`overlap: false` forgets the last job after one skipped time',
    file: 'queue/schedules/scheduled-put.js',
    edits: [
      ['jobIdOf(definition.id, lastAt)', 'jobIdOf(definition.id, arguments[2].nextAt - 1000)'],
    ],
  },
  {
    name: 'schedules-never-finished',
    recipe: 'queue-schedules',
    bug: '`overlap: false` skips a time although the last job has ended',
    file: 'queue/schedules/scheduled-put.js',
    edits: [['fetchStat(session, marker)', 'marker']],
  },
]
