/** Renders one page of a queue's stored schedules. */
import { actionButton, askToUnschedule } from './actions.js'
import { badge, element } from './elements.js'
import { idOrKey, quiet } from './queue-items.js'
import { payload } from './recipe-cards.js'
import { exactDuration, inZone, plural, when } from './words.js'

/** @import { Queue, StoredSchedule } from '../console/page-types.js' */
/** @import { Refresh } from './main.js' */

/**
 * @param {Queue} queue
 * @param {Refresh} refresh
 */
export function scheduleList({ path, storedSchedules = [], canWrite, isPaused }, refresh) {
  /** @param {StoredSchedule} one */
  const remove = (one) =>
    actionButton('Remove', one.id, () => askToUnschedule(path, one), refresh, 'danger')
  const lines = storedSchedules.map((one) =>
    element(
      'li',
      {},
      element('div', {}, head(one, isPaused), payload(one)),
      canWrite && remove(one),
    ),
  )
  return element('ul', { class: 'lines items' }, lines)
}

/**
 * @param {StoredSchedule} schedule
 * @param {boolean} isPaused
 */
function head(
  { id, name, key, when: times, timeZone, nextAt, lastAt, skipped, overdue },
  isPaused,
) {
  /** @param {number} at */
  const time = (at) => (timeZone === undefined ? when(at) : inZone(at, timeZone))
  return element(
    'p',
    { class: 'who' },
    idOrKey(id),
    name !== undefined && quiet('name ', idOrKey(name)),
    element(
      'span',
      {},
      typeof times === 'object'
        ? `every ${exactDuration(times.every)}`
        : [element('span', { class: 'path' }, times), ` (${timeZone})`],
    ),
    key !== undefined && quiet('key ', idOrKey(key)),
    quiet('due ', time(nextAt), lastAt !== undefined && [', last job ', time(lastAt)]),
    skipped !== undefined && quiet(`no overlap, ${plural(skipped, 'time')} skipped`),
    isPaused ? badge('warn', 'paused') : overdue && badge('warn', 'overdue'),
  )
}
