/**
 * The entries of `vivarium queue`, `schedule`, `store`, `limit` and `settings` in the table of
 * commands (command-table.ts). These commands manage *resources*: the named objects that a program
 * gets from `open`, as in `shared.queue(NAME)`. Their code is in resources/.
 */
import { YES_OPTION } from './command.js'
import type { Command, OptionTable } from './command.js'
import type { ResourceType } from './resources/dispatch.js'

const CREATE: OptionTable = { create: { help: 'accept a NAME under which nothing is stored yet' } }
const COUNT: OptionTable = {
  count: { value: 'N', help: 'list at most N (50 on a terminal, else all)' },
}

interface Entry extends Pick<Command, 'name' | 'summary' | 'details' | 'options'> {
  readonly load: () => Promise<ResourceType>
}

const ENTRIES: readonly Entry[] = [
  {
    name: 'queue',
    summary: 'show, pause, retry or clear a queue',
    details: `NAME alone shows the counts, and the dead letters by error.

  list STATE     the waiting, running, delayed, dead or completed items
  get ID         one item, with its value, progress, result, error and stack
  pause, resume  for all processes; running jobs finish
  retry          put the dead letters back
  clear STATE    delete the waiting, delayed, dead or completed items
  run ID         end the delay of an item
  cancel ID      delete an item, and abort its job if it runs
  schedules      the stored schedules, with their next times
  unschedule ID  remove a stored schedule; its jobs stay`,
    options: {
      error: {
        value: 'TEXT',
        isList: true,
        help: 'list, retry or clear only items whose error contains this',
      },
      id: { value: 'ID', isList: true, help: 'list, retry or clear only items with this id' },
      name: {
        value: 'TEXT',
        isList: true,
        help: 'likewise for a job’s name; also filters schedules',
      },
      ...COUNT,
      ...YES_OPTION,
      ...CREATE,
    },
    load: async () => (await import('./resources/queue.js')).QUEUE,
  },
  {
    name: 'schedule',
    summary: 'show how a schedule’s last run ended, or run it now',
    details: `NAME alone shows its times and its last run.

  run     ask the service for one more run
  remove  forget a schedule that no process runs`,
    options: YES_OPTION,
    load: async () => (await import('./resources/schedule.js')).SCHEDULE,
  },
  {
    name: 'store',
    summary: 'look up, set or delete the keys of a store',
    details: `NAME alone counts the keys.

  list            the keys
  get KEY         its value and its time to live
  set KEY JSON|-  - reads standard input
  delete KEY      delete one key, or invalidate its running load
  clear           delete all keys`,
    options: {
      ttl: { value: 'TIME', help: 'with set: the time to live (as before; none for a new key)' },
      ...COUNT,
      ...YES_OPTION,
      ...CREATE,
    },
    load: async () => (await import('./resources/store.js')).STORE,
  },
  {
    name: 'limit',
    summary: 'look up or reset the keys of a rate limit',
    details: `NAME alone counts the keys.

  list       the keys, from the one that has used the most points
  get KEY    the points that it has used
  reset KEY  give it its whole limit again`,
    options: COUNT,
    load: async () => (await import('./resources/limit.js')).LIMIT,
  },
  {
    name: 'settings',
    summary: 'show or change settings',
    details: `NAME alone prints the value.

  set JSON|-  replace the value; - reads standard input
  reset       delete the value, so that the program’s initial one counts`,
    options: { ...YES_OPTION, ...CREATE },
    load: async () => (await import('./resources/settings.js')).SETTINGS,
  },
]

/** @param common The flags that these commands share with other commands. */
export function resourceCommands(common: OptionTable): Command[] {
  return ENTRIES.map(({ name, summary, details, options, load }) => ({
    name,
    usage: '[NAME [ACTION]] [options]',
    summary,
    details: `NAME is the name in shared.${name}(NAME). Without it, the command lists what exists.\n${details}`,
    options: { ...options, ...common },
    positionals: [0, Infinity],
    run: async (flags, positionals, output) => {
      const { dispatch } = await import('./resources/dispatch.js')
      return dispatch(await load(), Object.keys(options), { flags, positionals }, output)
    },
  }))
}
