/**
 * The dialog that looks up a key of a store or a rate limiter. A key may be a secret, so it is kept
 * out of the page's URL.
 */
import { nameOf } from './actions.js'
import { read, write } from './api.js'
import { ask } from './dialogs.js'
import { element, replace } from './elements.js'
import { idOrKey } from './queue-items.js'
import { showFailure, showResult } from './result.js'
import { exactDuration, plural, when } from './words.js'

/** @import { Reads, Row } from '../console/page-types.js' */

const VALUE_LENGTH_MAX = 32_000

/**
 * @param {'store' | 'limit'} kind
 * @param {Row} row
 * @param {boolean} canWrite
 */
export function askForKey(kind, row, canWrite) {
  const input = element('input', { required: true, autocomplete: 'off', spellcheck: 'false' })
  const output = element('div', { class: 'stack', role: 'status' })
  const lookUp = async () => {
    replace(output)
    const parameters = { path: row.path, key: input.value }
    const found =
      kind === 'store'
        ? entry(await read('api/store', parameters))
        : limitLines(await read('api/limit', parameters))
    if (input.value === parameters.key) replace(output, found)
  }
  /** @param {Reads['api/limit']} found */
  const limitLines = (found) => {
    const { key } = found
    if (!canWrite || key === undefined) return consumption(found)
    const reset = async () => {
      await write('DELETE', 'api/limit', { path: row.path, key })
      showResult('A key of the limit ', nameOf(row), ' is reset.')
      if (button.isConnected) replace(output, element('p', {}, keyText(key), ' is reset.'))
    }
    const onclick = () =>
      reset().catch((error) => {
        if (button.isConnected) output.append(element('p', { class: 'problem' }, error.message))
        else showFailure('A key of the limit ', nameOf(row), `: ${error.message}`)
      })
    const button = element('button', { type: 'button', class: 'danger', onclick }, 'Reset this key')
    return [consumption(found), element('p', {}, button)]
  }
  // The result and its button belong to the key in the field.
  input.addEventListener('input', () => replace(output))
  return ask(
    {
      title: [`A key of the ${kind} `, nameOf(row)],
      button: 'Look up',
      staysOpen: true,
      subject: nameOf(row),
      act: lookUp,
    },
    element('label', {}, 'Key', input),
    output,
  )
}

/** @param {Reads['api/store']} found */
function entry({ isFound, value, base64, typed, expiresAt }) {
  if (!isFound) return element('p', {}, 'The store has no such key.')
  const text = base64 ?? typed ?? JSON.stringify(value, undefined, 2)
  return [
    element('pre', { tabindex: '0' }, text.slice(0, VALUE_LENGTH_MAX)),
    element(
      'p',
      { class: 'quiet' },
      base64 !== undefined && 'These are bytes, in Base64. ',
      text.length > VALUE_LENGTH_MAX && 'The value is cut. ',
      expiresAt === undefined
        ? 'The key does not expire.'
        : ['The key expires ', when(expiresAt), '.'],
    ),
  ]
}

/** @param {Reads['api/limit']} found */
function consumption({ key, points, expiresAt, limit, intervalMs = 0 }) {
  const rate =
    limit === undefined
      ? 'This process does not know how many points the limit allows.'
      : `The limit is ${plural(limit, 'point')} in ${exactDuration(intervalMs)}.`
  const rateLine = element('p', { class: 'quiet' }, rate)
  if (key === undefined || expiresAt === undefined) {
    const text =
      'The limit does not know this key. It has used no points, or is spelled differently.'
    return [element('p', {}, text), rateLine]
  }
  const isBlocked = points === 'blocked' || points >= (limit ?? Infinity)
  const state = [
    isBlocked && 'is blocked',
    points !== 'blocked' && `has used ${plural(points, 'point')}`,
  ]
  const text = ` ${state.filter(Boolean).join(', and ')}. It has its whole limit again `
  return [element('p', {}, keyText(key), text, when(expiresAt), '.'), rateLine]
}

/** @param {string} key */
function keyText(key) {
  return ['The key ', idOrKey(key)]
}
