/**
 * Shows the view of the console that the URL fragment names, and keeps it up to date. A view has up
 * to three methods: `controls` creates its inputs when it opens, `load` fetches its data, and
 * `show` turns the data into DOM elements.
 */
import { hasToken, read, useToken } from './api.js'
import { askForToken, closeDialog } from './dialogs.js'
import { element, isSelected, part, partsOf, plainText, replace } from './elements.js'
import { members } from './members.js'
import { overview } from './overview.js'
import { forgetPointer, keepUnderPointer } from './pointer.js'
import { queue } from './queue.js'
import { recipes } from './recipes.js'
import { showResult } from './result.js'
import { search } from './search.js'
import { sessions } from './sessions.js'
import { duration, setServerTime } from './words.js'
import { znodes } from './znode.js'

/** @import { Status } from '../console/page-types.js' */
/** @import { Refusal } from './api.js' */
/** @import { Child } from './elements.js' */

/** @typedef {Record<string, string | undefined>} Fragment The parameters in the URL fragment. */
/** @typedef {(next: Fragment) => void} Change */
/** @typedef {() => Promise<void>} Refresh */
/**
 * @typedef {{
 *   title: string
 *   isOnce?: boolean
 *   controls?(parameters: Fragment, change: Change): Child
 *   load(parameters: Fragment, status: Status): Promise<object>
 *   show(data: object, refresh: Refresh): Child
 * }} View
 */

/** @type {Record<string, View>} */
const VIEWS = { overview, queue, ensemble: members, znodes, recipes, sessions, search }
const ROLES = {
  leading: 'leader',
  following: 'follower',
  observing: 'observer',
  looking: 'looking',
}
const INTERVAL_MS = 2000
/**
 * The pause after a refresh is at least this many times its duration, so a slow server is asked
 * less often. The quicker of the last two refreshes counts, so one slow answer changes nothing.
 */
const PAUSE_FACTOR = 10
const PAUSE_MS_MAX = 30_000
/** Older figures are dimmed, and marked with their age. */
const OLD_MS = 5000

const [age, state, notice, main, controls, content] = [
  'age',
  'state',
  'notice',
  'main',
  'controls',
  'content',
].map((id) => part(`#${id}`))

/** @type {View} */
let view = overview
/** @type {Fragment} */
let parameters = {}
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer
/** Counts the calls of `refresh`. Only the answers to the latest call are shown. */
let refreshCount = 0
/** The data that is currently rendered, as JSON; '' if there is none. */
let shown = ''
/** When that data was last requested and found unchanged. */
let shownAt = 0
let lastDurationMs = 0
/** True while a notice says that the view cannot be refreshed. */
let isFailing = false

function open() {
  closeDialog()
  forgetPointer()
  if (part('#result').matches('.bad')) showResult()
  // `vivarium console` prints such an address. A browser sends the fragment to no server.
  const token = new URLSearchParams(location.hash.slice(1)).get('token')
  if (location.hash.startsWith('#token=') && token !== null) {
    useToken(token)
    history.replaceState(null, '', '#overview')
  }
  const [name, query = ''] = location.hash.slice(1).split('?')
  view = Object.hasOwn(VIEWS, name) ? VIEWS[name] : overview
  parameters = Object.fromEntries(new URLSearchParams(query))
  document.title = `${plainText(parameters.path ?? parameters.id ?? view.title)} – Vivarium`
  for (const link of part('header nav').querySelectorAll('a')) {
    const isCurrent = VIEWS[link.hash.slice(1)] === (view === queue ? overview : view)
    if (isCurrent) link.setAttribute('aria-current', 'page')
    else link.removeAttribute('aria-current')
  }
  replace(controls, view.controls?.(parameters, change) ?? [])
  shown = ''
  // The buttons of the previous view must be inactive while the new view loads.
  content.inert = true
  void refresh()
}

/**
 * Called when the user changes an input. Updates the URL and reloads the data, but does not
 * recreate the inputs.
 *
 * @param {Fragment} next
 */
function change(next) {
  parameters = next
  const given = Object.entries(next).flatMap(([key, value]) => (value ? [[key, value]] : []))
  const name = Object.keys(VIEWS).find((key) => VIEWS[key] === view)
  history.replaceState(null, '', `#${name}?${new URLSearchParams(given)}`)
  void refresh()
}

/** @returns {Promise<void>} */
async function refresh() {
  clearTimeout(timer)
  refreshCount += 1
  const refreshId = refreshCount
  const startedAt = Date.now()
  try {
    const status = await read('status')
    if (refreshId !== refreshCount) return
    showState(status)
    // A notice of the replica's state must not wait for the view.
    if (noticeOf(status) !== undefined || !isFailing) showNotice(noticeOf(status))
    const data = await view.load(parameters, status)
    if (refreshId !== refreshCount) return
    isFailing = false
    showNotice(noticeOf(status))
    showData(data, startedAt)
  } catch (error) {
    if (refreshId !== refreshCount) return
    content.inert = false
    if (error.code === 'BAD_TOKEN') return logIn()
    showProblem(error)
    // Each further request would make the browser ask for the password again.
    if (error.code === 'NO_PASSWORD') return
  }
  // A search reads all data, so it is repeated only when the user asks for it.
  if (view.isOnce && shown !== '' && !isFailing) return
  const durationMs = isFailing ? 0 : Date.now() - startedAt
  const wantedMs = PAUSE_FACTOR * Math.min(durationMs, lastDurationMs)
  const pause = Math.min(Math.max(wantedMs, INTERVAL_MS), PAUSE_MS_MAX)
  lastDurationMs = durationMs
  timer = setTimeout(() => void (document.hidden ? undefined : refresh()), pause)
}

/**
 * @param {object} data
 * @param {number} requestedAt
 */
function showData(data, requestedAt) {
  content.inert = false
  const text = JSON.stringify(data)
  // A click is lost if its button is replaced while it is pressed.
  const isInUse = isSelected(content) || content.matches(':active')
  if (text !== shown && shown !== '' && isInUse) return
  if (text !== shown) keepUnderPointer(() => replace(content, view.show(data, refresh)))
  shown = text
  shownAt = requestedAt
  showAge()
}

function showAge() {
  const ageMs = Date.now() - shownAt
  const isOld = shown !== '' && (isFailing || (ageMs >= OLD_MS && !view.isOnce))
  content.classList.toggle('old', isOld)
  const reason = isSelected(content) && ' They are not refreshed while text is selected.'
  replace(age, isOld && [`These figures are ${duration(ageMs)} old.`, reason])
}

/** @param {Status} status */
function showState({ id, role, established, error, at }) {
  setServerTime(at)
  const [kind, text] =
    error !== undefined
      ? ['bad', 'stopped']
      : established
        ? ['good', ROLES[role]]
        : ['warn', 'no leader']
  replace(state, `member ${id} `, element('span', { class: `badge ${kind}` }, text))
}

/** @param {Status} status */
function noticeOf({ established, waitingFor, error }) {
  if (error !== undefined)
    return ['bad', 'This replica has stopped for good: replace its process.', error]
  if (established) return undefined
  const why = waitingFor === undefined ? undefined : `It waits for ${waitingFor}.`
  return ['warn', 'There is no leader. Nothing is written, and what you see may be old.', why]
}

/** @param {(string | undefined)[] | undefined} parts */
function showNotice(parts) {
  const text = parts?.join('\n') ?? ''
  if (notice.dataset.text === text) return
  notice.dataset.text = text
  const [kind, heading, detail] = parts ?? []
  const box =
    parts &&
    element(
      'div',
      { class: `notice ${kind}` },
      element('b', {}, heading),
      detail === undefined ? undefined : element('p', {}, detail),
    )
  keepUnderPointer(() => replace(notice, box))
}

/**
 * If the server cannot be reached, or cannot answer for now, the last content stays, dimmed.
 *
 * @param {Refusal} refusal
 */
function showProblem({ status, code, message }) {
  isFailing = status === 0 || (status >= 500 && shown !== '')
  if (status === 0) replace(state, element('span', { class: 'badge bad' }, 'not reachable'))
  if (isFailing) {
    // What is in sight belongs to another view.
    if (shown === '') content.replaceChildren()
    showAge()
    return showNotice(['bad', message, 'This page tries again by itself.'])
  }
  /** @type {Record<string, string>} */
  const words = {
    SESSION_EXPIRED: 'One moment: this console opens its next session.',
    NO_NODE: 'There is no such znode. It may have been deleted.',
    NO_AUTH: 'The session of this console may not read this znode.',
  }
  shown = ''
  showAge()
  replace(
    content,
    element(
      'div',
      { class: 'empty' },
      element(
        'b',
        {},
        words[code] ?? (status === 503 ? 'This cannot be read now.' : 'The server refuses this.'),
      ),
      element('p', {}, message ?? String(code)),
    ),
  )
}

async function logIn() {
  const refreshId = refreshCount
  shown = ''
  // Nothing is known about the replica without the token.
  showNotice(undefined)
  state.replaceChildren()
  content.replaceChildren()
  if (await askForToken(hasToken())) return refresh()
  if (refreshId !== refreshCount) return
  replace(
    content,
    element(
      'div',
      { class: 'empty' },
      element('p', {}, 'Nothing is shown without the token.'),
      element('button', { onclick: logIn }, 'Enter the token'),
    ),
  )
}

/**
 * The up and down keys move the focus through a list. The key `/` focuses the filter, as in many
 * consoles.
 */
document.addEventListener('keydown', (event) => {
  const { key } = event
  const target = /** @type {HTMLElement} */ (event.target)
  if (event.ctrlKey || event.metaKey || event.altKey) return
  if (key === '/' && !target.closest('input, textarea, select, dialog')) {
    const filter = controls.querySelector('input')
    event.preventDefault()
    if (filter === null) location.hash = '#search'
    else filter.focus()
  }
  const step = { ArrowDown: 1, ArrowUp: -1 }[key]
  const list = target.closest('[data-arrows]')
  if (step === undefined || list === null) return
  const links = partsOf(list, 'a')
  event.preventDefault()
  links[links.indexOf(target) + step]?.focus()
})

setInterval(showAge, 1000)

document.addEventListener('visibilitychange', () => {
  if (!document.hidden) void refresh()
})

// The hash selects the view, so the skip link must not change it.
part('.skip').addEventListener('click', (event) => {
  event.preventDefault()
  main.focus()
})

addEventListener('hashchange', () => {
  open()
  // After paging through a queue's items, scroll to the top of the list instead of the top of the
  // page.
  const list = parameters.offset ? partsOf(content, '.panel:has(.items)').at(0) : undefined
  scrollTo(0, list?.offsetTop ?? 0)
  const first = partsOf(controls, '[data-first]').at(0) ?? main
  first.focus({ preventScroll: true })
})

open()
