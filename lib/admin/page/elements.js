/** Creates the DOM elements of the page. Strings become text nodes and are never parsed as HTML. */

/** @import { ProcessReport } from '../console/processes.js' */
/** @import { Query } from './api.js' */

/** @typedef {Node | string | false | undefined | Children} Child */
/** @typedef {Child[]} Children */
/** @typedef {((event: never) => void) | ((event: never) => Promise<unknown>)} Listener */
/** @typedef {Record<string, string | number | boolean | undefined | Listener>} Properties */

const FOCUSABLE = 'a, button, input, summary, pre'
const SVG = 'http://www.w3.org/2000/svg'
/**
 * Unicode's bidirectional control characters. They are invisible, and reorder the text that follows
 * them.
 */
const REORDERING = /([\u202A-\u202E\u2066-\u2069])/g

/**
 * @template {keyof HTMLElementTagNameMap} Name
 * @param {Name} name
 * @param {Properties} properties The attributes. A name `on…` adds a listener. The values `false`
 *   and `undefined` are skipped.
 * @param {...Child} children Elements and strings, or arrays of them. `false` and `undefined` are
 *   skipped.
 * @returns {HTMLElementTagNameMap[Name]}
 */
export function element(name, properties = {}, ...children) {
  return fill(document.createElement(name), properties, children)
}

/**
 * Like `element`, but creates an SVG element.
 *
 * @param {keyof SVGElementTagNameMap} name
 * @param {Properties} properties
 * @param {...Child} children
 */
export function drawing(name, properties = {}, ...children) {
  return fill(document.createElementNS(SVG, name), properties, children)
}

/**
 * @template {Element} Made
 * @param {Made} made
 * @param {Properties} properties
 * @param {Child[]} children
 */
function fill(made, properties, children) {
  for (const [name, value] of Object.entries(properties)) {
    if (value === undefined || value === false) continue
    if (name.startsWith('on'))
      made.addEventListener(name.slice(2), /** @type {EventListener} */ (value))
    else made.setAttribute(name, value === true ? '' : String(value))
  }
  made.append(...nodesOf(children))
  return made
}

/**
 * Returns an element that index.html always has.
 *
 * @param {string} selector
 */
export function part(selector) {
  return /** @type {HTMLElement} */ (document.querySelector(selector))
}

/**
 * @param {ParentNode} container
 * @param {string} selector
 */
export function partsOf(container, selector) {
  return /** @type {HTMLElement[]} */ ([...container.querySelectorAll(selector)])
}

/**
 * Replaces the children. The focus, and the position of a scrolled text, move to the new element
 * with the same key.
 *
 * @param {Element} container
 * @param {...Child} children
 */
export function replace(container, ...children) {
  /** @param {string} key */
  const withKey = (key) => partsOf(container, FOCUSABLE).filter((one) => keyOf(one) === key)
  const kept = partsOf(container, FOCUSABLE)
    .filter((one) => one === document.activeElement || one.scrollTop + one.scrollLeft > 0)
    .map((one) => ({
      key: keyOf(one),
      index: withKey(keyOf(one)).indexOf(one),
      hasFocus: one === document.activeElement,
      position: { top: one.scrollTop, left: one.scrollLeft },
    }))
  container.replaceChildren(...nodesOf(children))
  for (const { key, index, hasFocus, position } of kept) {
    const same = withKey(key).at(index)
    same?.scrollTo(position)
    if (hasFocus) same?.focus({ preventScroll: true })
  }
}

/**
 * Returns what identifies an element in the next rendering too.
 *
 * @param {HTMLElement} one
 */
export function keyOf(one) {
  return (
    one.dataset.key ?? one.getAttribute('href') ?? one.getAttribute('aria-label') ?? one.tagName
  )
}

/**
 * True if the user has selected text in the container. Replacing the content would clear the
 * selection.
 *
 * @param {Element} container
 */
export function isSelected(container) {
  const selection = document.getSelection()
  return selection !== null && !selection.isCollapsed && container.contains(selection.anchorNode)
}

/**
 * Returns the URL fragment that opens a view of the console with these parameters, such as
 * `#sessions?id=7`.
 *
 * @param {string} view
 * @param {Query} parameters
 */
export function address(view, parameters = {}) {
  const given = Object.entries(parameters).filter(
    ([, value]) => value !== undefined && value !== '',
  )
  const query = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString()
  return query === '' ? `#${view}` : `#${view}?${query}`
}

/** @param {string} path */
export function znodeLink(path, text = path) {
  const href = address('znodes', { path })
  return element('a', { href, class: 'path', 'data-key': `znode ${path}` }, text)
}

/** @param {number | undefined} id */
export function sessionLink(id) {
  const href = address('sessions', { id })
  return element('a', { href, class: 'number', 'data-key': `session ${id}` }, String(id))
}

/** @param {number} member */
export function memberLink(member) {
  return element('a', { href: address('ensemble', { member }) }, `member ${member}`)
}

/**
 * Names a process by the known parts of its pid and host; `undefined` if neither is known.
 *
 * @param {ProcessReport} process
 */
export function processText({ pid, host }) {
  if (pid === undefined) return host && `on ${host}`
  return host === undefined ? `pid ${pid}` : `pid ${pid} on ${host}`
}

/**
 * A table whose rows become blocks with labels on narrow screens.
 *
 * @param {string} label
 * @param {string[]} heads
 * @param {Child[][]} rows
 */
export function table(label, heads, rows) {
  const head = heads.map((text) => element('th', { scope: 'col' }, text))
  const body = rows.map((cells) => {
    const row = cells.map((cell, index) => element('td', { 'data-label': heads[index] }, cell))
    return element('tr', {}, row)
  })
  return element(
    'table',
    { 'aria-label': label },
    element('thead', {}, element('tr', {}, head)),
    element('tbody', {}, body),
  )
}

/** @param {...Child} text */
export function empty(...text) {
  return element('p', { class: 'empty' }, text)
}

/**
 * @param {string} kind
 * @param {...Child} text
 */
export function badge(kind, ...text) {
  return element('span', { class: `badge ${kind}` }, text)
}

/**
 * Replaces each bidirectional control character by its code point. For the page title, which cannot
 * contain elements.
 *
 * @param {string} text
 */
export function plainText(text) {
  return text.replace(REORDERING, (character) => `[${codeOf(character)}]`)
}

/**
 * Flattens the children. Each bidirectional control character is isolated in a box that shows its
 * code point, so that it cannot reorder the text around it. Copied text still contains the
 * character.
 *
 * @param {Child[]} children
 * @returns {(Node | string)[]}
 */
function nodesOf(children) {
  return children.flatMap((child) => {
    if (child === undefined || child === false) return []
    if (Array.isArray(child)) return nodesOf(child)
    if (typeof child !== 'string') return child
    return child.split(REORDERING).map((piece, at) => {
      if (at % 2 === 0) return piece
      const box = element('span', { 'data-code': codeOf(piece) })
      box.append(piece)
      return box
    })
  })
}

/** @param {string} character */
function codeOf(character) {
  return `U+${character.charCodeAt(0).toString(16).toUpperCase()}`
}
