/** The dialog in which the user confirms a write, and the one that asks for the token. */
import { useToken } from './api.js'
import { element, replace } from './elements.js'
import { showFailure } from './result.js'

/** @import { Child } from './elements.js' */

/**
 * @typedef {object} Question
 * @property {Child} title
 * @property {string} button
 * @property {boolean} [isDangerous]
 * @property {boolean} [staysOpen]
 * @property {Child} [subject] Names the object in an error that comes after the dialog has closed.
 * @property {() => Promise<unknown>} act Called when the user agrees. If it rejects, the dialog
 *   shows the error and stays open.
 */

/**
 * Only one dialog is open at a time, so the question counts as cancelled if there is another.
 *
 * @param {Question} question
 * @param {...Child} content
 * @returns {Promise<boolean>} Resolves when the dialog closes: with true if `act` has succeeded,
 *   with false if the user has cancelled.
 */
export function ask(
  { title, button, isDangerous = false, staysOpen = false, subject, act },
  ...content
) {
  if (document.querySelector('dialog[open]') !== null) return Promise.resolve(false)
  const problem = element('p', { class: 'problem', role: 'alert' })
  const agree = element('button', { class: isDangerous ? 'danger' : 'main' }, button)
  const cancel = element('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel')
  const heading = element('h2', { id: 'dialog-title' }, title)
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
      if (dialog.open) replace(problem, error.message)
      else showFailure(subject, subject !== undefined && ': ', error.message)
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

/** A dialog belongs to the view that has opened it. */
export function closeDialog() {
  document.querySelector('dialog')?.close()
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
