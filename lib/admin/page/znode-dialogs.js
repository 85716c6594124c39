/** The dialogs that create, change and delete a znode. */
import { read, readData, write } from './api.js'
import { ask } from './dialogs.js'
import { element, replace } from './elements.js'
import { faultOf } from './json-text.js'
import { partWarning } from './queue-parts.js'
import { showResult } from './result.js'
import { plural, size } from './words.js'

/** @import { Znode } from '../console/page-types.js' */
/** @import { Refusal } from './api.js' */

/** The server refuses more, so a larger file is not read. */
const DATA_BYTES_MAX = 1024 * 1024
const NOT_VALIDATED =
  'Nothing checks this value, because this process has no “validate” for these settings. If the service refuses the value, its new processes fail at their start.'

/** @type {Record<string, string>} */
const REFUSALS = {
  BAD_VERSION: 'The znode has changed meanwhile. Cancel to see it.',
  NODE_EXISTS: 'There is a znode of this name already.',
  NOT_EMPTY: 'The znode has children: delete them first.',
  NO_NODE: 'This znode or its parent was deleted. A new one with the same path is left alone.',
  OUTCOME_UNKNOWN: 'No answer came in time. The change may still take effect.',
}

/**
 * @param {Refusal} refusal
 * @returns {never}
 */
function explain(refusal) {
  throw new Error(REFUSALS[refusal.code] ?? refusal.message)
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
    await write('POST', 'api/znode', { path }, await data()).catch(explain)
    showResult(`${path} is created.`)
  }
  const isDone = await ask(
    { title: 'New znode', button: 'Create', subject: `A new child of ${parent}`, act },
    element('label', {}, `Name below ${parent}`, name),
    fields,
    parent === '/settings' &&
      element(
        'p',
        { class: 'quiet' },
        'The value is checked only if this process uses the settings.',
      ),
  )
  return isDone ? path : undefined
}

/**
 * The stat is read first, so a write with it never replaces data that the user has not seen.
 *
 * @param {string} path
 */
async function readCurrent(path) {
  const report = await read('api/znode', { path, limit: 1 })
  return { ...report, bytes: await readData(path) }
}

/** @param {string} path */
export async function askToSet(path) {
  const view = location.hash
  let seen = await readCurrent(path)
  if (location.hash !== view) return false
  const { fields, data } = dataFields(textOf(seen.bytes))
  const current = element('div', { class: 'current' })
  const anyway = element('input', { type: 'checkbox' })
  const consent = element(
    'label',
    { class: 'check', hidden: true },
    anyway,
    'Save it although it is not JSON',
  )
  /**
   * The change in between may be an earlier attempt of this dialog, whose answer was lost.
   *
   * @param {Blob} next
   */
  const resolveConflict = async (next) => {
    const found = await readCurrent(path).catch(explain)
    if (String(found.bytes) === String(new Uint8Array(await next.arrayBuffer()))) return
    const isNew = found.stat.czxid !== seen.stat.czxid
    seen = found
    const text = textOf(found.bytes) ?? `${size(found.bytes.length)}, not plain text`
    replace(current, 'Its data now', element('pre', { tabindex: '0' }, text))
    throw new Error(
      `Not saved: the znode ${isNew ? 'was deleted and created again' : 'has changed'} meanwhile. Save again to replace the data that it has now.`,
    )
  }
  const act = async () => {
    const next = await data()
    const wasJson = faultOf(new TextDecoder().decode(seen.bytes)) === undefined
    const fault = wasJson ? faultOf(await next.text()) : undefined
    consent.hidden = fault === undefined
    if (fault !== undefined && !anyway.checked) {
      throw new Error(`Not saved: the znode has valid JSON, and this is not. ${fault}`)
    }
    const { version, czxid } = seen.stat
    await write('PUT', 'api/znode', { path, version, czxid }, next).catch((refusal) =>
      ['BAD_VERSION', 'NO_NODE'].includes(refusal.code) ? resolveConflict(next) : explain(refusal),
    )
    showResult(`The data of ${path} is saved.`)
  }
  return ask(
    { title: 'Change the data', button: 'Save', subject: path, act },
    element('p', { class: 'path' }, path),
    partWarning(seen.queuePart),
    seen.isValidated === false && element('p', { class: 'notice warn' }, NOT_VALIDATED),
    element('div', { class: 'versions' }, element('div', { class: 'stack' }, fields), current),
    element('p', { class: 'quiet' }, 'Saved only if nobody changes the znode meanwhile.'),
    consent,
  )
}

/** @param {Znode} znode */
export function askToDelete({ path, stat, queuePart }) {
  const { version, czxid } = stat
  const act = async () => {
    await write('DELETE', 'api/znode', { path, version, czxid }).catch(explain)
    showResult(`${path} is deleted.`)
  }
  const notes = [
    stat.numChildren > 0 &&
      `It has ${plural(stat.numChildren, 'child', 'children')}: delete those first.`,
    stat.ephemeralOwner !== 0 &&
      `Session ${stat.ephemeralOwner} owns it, and may rely on it: it may be a lock.`,
  ].filter((note) => note !== false)
  return ask(
    { title: 'Delete this znode?', button: 'Delete', isDangerous: true, subject: path, act },
    element('p', { class: 'path' }, path),
    partWarning(queuePart),
    notes.map((note) => element('p', { class: 'problem' }, note)),
    element('p', { class: 'quiet' }, 'Deleted only if nobody has changed or replaced it.'),
  )
}

/**
 * What is saved is always in sight. A file of plain text is loaded into the text area, and any
 * other file hides that area.
 *
 * @param {string | undefined} initial `undefined` if the data cannot be edited as text.
 */
function dataFields(initial) {
  const area = element('textarea', { rows: '10', spellcheck: 'false' })
  const file = element('input', { type: 'file' })
  const typed = element('label', {}, 'Data', area)
  const caption = element('span')
  /** @type {string | undefined} */
  let lineEnd
  /** @param {string | undefined} text Replaces the text in the area. */
  const show = (text) => {
    if (text !== undefined) {
      area.value = text
      lineEnd = text.includes('\r\n') ? '\r\n' : '\n'
      file.value = ''
    }
    typed.hidden = file.value !== '' || lineEnd === undefined
    caption.textContent = typed.hidden ? 'The data is not plain text. Save this file' : 'Or a file'
  }
  const load = async () => {
    const [chosen] = file.files ?? []
    const isRead = chosen !== undefined && chosen.size <= DATA_BYTES_MAX
    show(isRead ? textOf(new Uint8Array(await chosen.arrayBuffer())) : undefined)
  }
  let loading = Promise.resolve()
  file.addEventListener('change', () => void (loading = load().catch(() => show(undefined))))
  show(initial)
  const data = async () => {
    await loading
    const [chosen] = file.files ?? []
    if (chosen !== undefined) return chosen
    if (lineEnd === undefined) throw new Error('Choose a file.')
    // A textarea turns CRLF into LF, so the original line ends are restored here.
    return new Blob([area.value.replaceAll('\n', lineEnd)])
  }
  return { fields: [typed, element('label', {}, caption, file)], data }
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
