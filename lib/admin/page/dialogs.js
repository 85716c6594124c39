/** The dialogs in which the user confirms a write, and the dialog that asks for the token. */
import { readData, useToken, write } from './api.js'
import { element, replace } from './elements.js'
import { faultOf } from './json-text.js'
import { partWarning } from './queue-parts.js'
import { plural } from './words.js'

/** @import { Znode } from '../console/page-types.js' */
/** @import { Child } from './elements.js' */

/**
 * @typedef {object} Question
 * @property {Child} title
 * @property {string} button
 * @property {boolean} [isDangerous]
 * @property {boolean} [staysOpen]
 * @property {Record<string, string>} [conflicts] The text to show for each error code.
 * @property {() => Promise<unknown>} act Called when the user agrees. If it rejects, the dialog
 *   shows the error and stays open.
 */

const CONFLICTS = {
  BAD_VERSION: 'The znode has changed meanwhile. Cancel to see it; your input is not saved.',
  NODE_EXISTS: 'There is a znode of this name already.',
  NOT_EMPTY: 'The znode has children: delete them first.',
  NO_NODE: 'The znode or its parent no longer exists.',
  OUTCOME_UNKNOWN: 'No answer came in time. The write may still take effect: cancel and check.',
}

/**
 * @param {Question} question
 * @param {...Child} content
 * @returns {Promise<boolean>} Resolves when the dialog closes: with true if `act` has succeeded,
 *   with false if the user has cancelled.
 */
export function ask(
  { title, button, isDangerous = false, staysOpen = false, conflicts = CONFLICTS, act },
  ...content
) {
  const problem = element('p', { class: 'problem', role: 'alert' })
  const agree = element('button', { class: isDangerous ? 'danger' : 'main' }, button)
  const cancel = element('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel')
  const heading = element(
    'h2',
    { id: `dialog-title-${document.querySelectorAll('dialog').length}` },
    title,
  )
  const buttons = element('div', { class: 'buttons' }, cancel, agree)
  const form = element('form', {}, heading, content, problem, buttons)
  const dialog = element('dialog', { 'aria-labelledby': heading.id }, form)
  let isDone = false
  /** @param {Event} event */
  const submit = async (event) => {
    event.preventDefault()
    agree.disabled = true
    // A write that was sent cannot be cancelled.
    cancel.textContent = 'Close'
    problem.textContent = ''
    try {
      await act()
      isDone = true
      if (!staysOpen) dialog.close()
    } catch (error) {
      replace(problem, conflicts[error.code] ?? error.message)
    }
    agree.disabled = false
    if (!staysOpen) cancel.textContent = 'Cancel'
  }
  form.addEventListener('submit', (event) => void submit(event))
  document.body.append(dialog)
  dialog.showModal()
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => {
      dialog.remove()
      resolve(isDone)
    })
  })
}

/** @param {boolean} isWrong */
export function askForToken(isWrong) {
  const input = element('input', {
    type: 'password',
    autocomplete: 'current-password',
    required: true,
  })
  return ask(
    { title: 'Token', button: 'Continue', act: async () => useToken(input.value) },
    isWrong
      ? element('p', { class: 'problem' }, 'The server does not accept this token.')
      : undefined,
    element('p', {}, 'Unless the program has set its own token, “vivarium console” prints it.'),
    element('label', {}, 'Token', input),
  )
}

/**
 * @param {string} parent
 * @returns {Promise<string | undefined>} The path of the new znode; `undefined` if the user has
 *   cancelled.
 */
export async function askToCreate(parent) {
  const prefix = parent === '/' ? '/' : `${parent}/`
  const name = element('input', { required: true, autocomplete: 'off', spellcheck: 'false' })
  const { fields, data } = dataFields('')
  let path
  const act = async () => {
    path = prefix + name.value
    await write('POST', 'api/znode', { path }, await data())
  }
  const nameField = element('label', {}, `Name below ${parent}`, name)
  const isDone = await ask({ title: 'New znode', button: 'Create', act }, nameField, fields)
  return isDone ? path : undefined
}

/** @param {Znode} znode */
export async function askToSet({ path, stat, queuePart }) {
  const bytes = await readData(path)
  const { fields, data } = dataFields(textOf(bytes))
  const wasJson = faultOf(new TextDecoder().decode(bytes)) === undefined
  const anyway = element('input', { type: 'checkbox' })
  const consent = element(
    'label',
    { class: 'check', hidden: true },
    anyway,
    'Save it although it is not JSON',
  )
  const act = async () => {
    const next = await data()
    const fault = wasJson ? faultOf(await new Blob([next]).text()) : undefined
    consent.hidden = fault === undefined
    if (fault !== undefined && !anyway.checked) {
      throw new Error(`Not saved: the znode has valid JSON, and this is not. ${fault}`)
    }
    await write('PUT', 'api/znode', { path, version: stat.version }, next)
  }
  return ask(
    { title: 'Change the data', button: 'Save', act },
    element('p', { class: 'path' }, path),
    partWarning(queuePart),
    fields,
    element('p', { class: 'quiet' }, `Saved only if it still has version ${stat.version}.`),
    consent,
  )
}

/** @param {Znode} znode */
export function askToDelete({ path, stat, queuePart }) {
  const act = () => write('DELETE', 'api/znode', { path, version: stat.version })
  const notes = [
    stat.numChildren > 0 &&
      `It has ${plural(stat.numChildren, 'child', 'children')}: delete those first.`,
    stat.ephemeralOwner !== 0 &&
      `Session ${stat.ephemeralOwner} owns it, and may rely on it: it may be a lock.`,
  ].filter((note) => note !== false)
  return ask(
    { title: 'Delete this znode?', button: 'Delete', isDangerous: true, act },
    element('p', { class: 'path' }, path),
    partWarning(queuePart),
    notes.map((note) => element('p', { class: 'problem' }, note)),
    element('p', { class: 'quiet' }, `Deleted only if it still has version ${stat.version}.`),
  )
}

/**
 * @param {string | undefined} text The initial text. `undefined` if the data cannot be edited as
 *   text: only a file can replace it.
 */
function dataFields(text) {
  const area = element('textarea', { rows: '10', spellcheck: 'false' })
  const file = element('input', { type: 'file' })
  const lineEnd = text?.includes('\r\n') ? '\r\n' : '\n'
  area.value = text ?? ''
  const typed = text === undefined ? undefined : element('label', {}, 'Data', area)
  const label = text === undefined ? 'The data is not plain text. Upload a file' : 'Or a file'
  const data = async () => {
    const [chosen] = file.files ?? []
    if (chosen !== undefined) return chosen
    if (text === undefined) throw new Error('Choose a file.')
    // A textarea turns CRLF into LF, so the original line ends are restored here.
    return area.value.replaceAll('\n', lineEnd)
  }
  return { fields: [typed, element('label', {}, label, file)], data }
}

/**
 * Decodes UTF-8. Returns `undefined` for binary data, and for text with mixed line ends or a lone
 * CR, because editing in a textarea would change those line ends.
 *
 * @param {Uint8Array} bytes
 */
function textOf(bytes) {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
    const others = text.replaceAll('\r\n', '')
    const isMixed = others !== text && others.includes('\n')
    return isMixed || others.includes('\r') || text.includes('\0') ? undefined : text
  } catch {
    return undefined
  }
}
