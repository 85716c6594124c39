/**
 * The dialog that looks up a key of a store or a rate limiter. A key may be a secret, so it is kept
 * out of the page's URL.
 */
import { nameOf } from './actions.js'
import { read, write } from './api.js'
import { ask } from './dialogs.js'
import { element, replace } from './elements.js'
import { plural, when } from './words.js'

/** @import { Reads, Row } from '../console/page-types.js' */
/** @import { Child } from './elements.js' */

const VALUE_LENGTH_MAX = 32_000

/**
 * @param {'store' | 'limit'} kind
 * @param {Row} row
 * @param {boolean} canWrite
 */
export function askForKey(kind, row, canWrite) {
  const input = element('input', { required: true, autocomplete: 'off', spellcheck: 'false' })
  const output = element('div', { class: 'stack', role: 'status' })
  /** @param {string} key */
  const lookUp = async (key) => {
    replace(output)
    const parameters = { path: row.path, key }
    if (kind === 'store') return replace(output, entry(await read('api/store', parameters)))
    const found = await read('api/limit', parameters)
    const onclick = async () => (await askToReset(parameters, found)) && lookUp(key)
    const reset =
      canWrite && element('button', { type: 'button', class: 'danger', onclick }, 'Reset this key')
    replace(output, consumption(found, reset))
  }
  return ask(
    {
      title: [`A key of the ${kind} `, nameOf(row)],
      button: 'Look up',
      staysOpen: true,
      conflicts: {},
      act: () => lookUp(input.value),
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

/**
 * @param {Reads['api/limit']} found
 * @param {Child} reset
 */
function consumption({ points, expiresAt }, reset) {
  if (points === 0 || expiresAt === undefined)
    return element('p', {}, 'The key has its whole limit.')
  const state = points === 'blocked' ? 'is blocked' : `has used ${plural(points, 'point')}`
  const text = `The key ${state}. It has its whole limit again `
  return [element('p', {}, text, when(expiresAt), '.'), element('p', {}, reset)]
}

/**
 * @param {{ path: string, key: string }} parameters
 * @param {Reads['api/limit']} found
 */
function askToReset(parameters, { points }) {
  const act = () => write('DELETE', 'api/limit', parameters)
  return ask(
    {
      title:
        points === 'blocked'
          ? 'Unblock this key?'
          : `Give ${plural(points, 'point')} back to this key?`,
      button: 'Reset',
      isDangerous: true,
      act,
    },
    element('p', { class: 'path' }, parameters.key),
  )
}
