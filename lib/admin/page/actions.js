/** The actions on queues and schedules. One that deletes, or that starts many jobs, asks first. */
import { read, write } from './api.js'
import { ask } from './dialogs.js'
import { element, replace } from './elements.js'
import { payload } from './recipe-cards.js'
import { count, plural } from './words.js'

const RESULT_MS = 10_000
const PROGRESS_MS = 500
const ITEM_CONFLICTS = { NO_NODE: 'The item has changed its state meanwhile.' }
const LETTER_CONFLICTS = {
  NODE_EXISTS: 'Another item with this id is in the queue. The dead letter stays.',
  NO_NODE: 'It was retried or deleted meanwhile.',
}
const RUN_REFUSALS = {
  busy: 'A run is under way, so no other was started.',
  noProcess: 'No process runs this schedule.',
  unsupported:
    'The process of this schedule has version 0.3.0 or older, and starts no run by hand.',
}

let resultTimer

/** @param key Tells the button from others with that text, so that it keeps the focus. */
export function actionButton(text, key, act, refresh, kind) {
  const onclick = async () => {
    tell()
    // A selection would keep the view from showing the result.
    document.getSelection()?.removeAllRanges()
    await act().catch((error) => tell(error.message))
    await refresh()
  }
  return element('button', { class: kind, 'data-key': `${text} ${key}`, onclick }, text)
}

export function nameOf({ name, path }) {
  return element('bdi', { class: 'name' }, name || path)
}

export function itemsText(number, state) {
  return plural(number, state === 'dead' ? 'dead letter' : `${state} item`)
}

export function pauseButton({ path, isPaused }, refresh) {
  const act = async () => {
    await write('POST', { path, action: isPaused ? 'resume' : 'pause' }, undefined, 'api/queue')
    tell(isPaused ? 'The queue is resumed.' : 'The queue is paused. Running jobs finish.')
  }
  return actionButton(isPaused ? 'Resume' : 'Pause', path, act, refresh, isPaused && 'main')
}

/**
 * @param action `retryAll` or `clear`.
 * @param chosen The number of items, and their group if they are not all of their state.
 */
export function askForAll(queue, action, { count: number, group, error }) {
  const { path, state, zxid: until, isPaused } = queue
  const isRetry = action === 'retryAll'
  const [verb, done] = isRetry ? ['Retry', 'Retried'] : ['Delete', 'Deleted']
  const bar = element('progress', { hidden: true, 'aria-label': 'Progress' })
  const showProgress = async () => {
    const progress = await read('api/progress', { path }).catch(() => ({}))
    if (progress.total > 0) bar.value = progress.done / progress.total
  }
  const act = async () => {
    bar.hidden = false
    const timer = setInterval(showProgress, PROGRESS_MS)
    try {
      const result = await write(
        'POST',
        { path, action, state, group, until },
        undefined,
        'api/queue',
      )
      const why = isRetry ? 'gone, or the id is in the queue' : 'gone, or in another state'
      const rest = result.count < number && ` Left out: ${count(number - result.count)} (${why}).`
      tell(`${done} ${itemsText(result.count, state)}.`, rest)
    } catch (cause) {
      const text = `A part may be done. ${cause.message}`
      if (!bar.isConnected) tell(text)
      throw new Error(text, { cause })
    } finally {
      clearInterval(timer)
      bar.hidden = true
    }
  }
  const note = isRetry
    ? [
        'They go back into the queue. Their attempts count from zero.',
        isPaused && ' They wait until you resume it.',
      ]
    : 'Their data cannot be brought back. Items that are newer than this count stay.'
  return ask(
    {
      title: `${verb} ${itemsText(number, state)}?`,
      button: `${verb} ${count(number)}`,
      isDangerous: !isRetry,
      act,
    },
    element(
      'p',
      {},
      'In the queue ',
      nameOf(queue),
      error !== undefined && ', with an error like this:',
    ),
    error !== undefined && element('p', { class: 'payload problem' }, error),
    element('p', { class: 'quiet' }, note),
    bar,
  )
}

/** Retries a dead letter, or ends the delay of an item. */
export function runItem(item) {
  return changeItem('POST', item, 'The item is due now.')
}

export function askToRemove(item) {
  const act = () => changeItem('DELETE', item, 'The item is deleted.')
  return ask(
    { title: `Delete ${itemsText(1, item.state)}?`, button: 'Delete', isDangerous: true, act },
    item.id !== undefined && element('p', { class: 'path' }, item.id),
    payload(item),
    element('p', { class: 'quiet' }, 'Its data cannot be brought back.'),
  )
}

async function changeItem(method, { path, state }, result) {
  const [route, conflicts] =
    state === 'dead' ? ['api/dead-letter', LETTER_CONFLICTS] : ['api/item', ITEM_CONFLICTS]
  const { isChanged = true } = await write(method, { path }, undefined, route).catch((error) => {
    throw new Error(conflicts[error.code] ?? error.message)
  })
  tell(isChanged ? result : `Nothing was done. ${ITEM_CONFLICTS.NO_NODE}`)
}

export function askToRun(schedule) {
  const act = async () => {
    const { outcome } = await write('POST', { path: schedule.path }, undefined, 'api/schedule')
    if (outcome !== 'started') throw new Error(RUN_REFUSALS[outcome])
    tell('The run has begun.')
  }
  return ask(
    { title: 'Run this schedule now?', button: 'Run', conflicts: {}, act },
    element('p', {}, nameOf(schedule)),
    element('p', { class: 'quiet' }, 'The job runs once, besides its scheduled times.'),
  )
}

function tell(...text) {
  const result = document.getElementById('result')
  replace(result, text)
  clearTimeout(resultTimer)
  resultTimer = setTimeout(() => replace(result), RESULT_MS)
}
