/** The console's view of the holders and waiters of locks, elections, queues and barriers. */
import { read } from './api.js'
import { address, element, empty, sessionLink, znodeLink } from './elements.js'
import { count, since } from './words.js'

/** The title of each kind, and the headings of its holders and its waiters. */
const KINDS = {
  lock: ['Lock', 'Held by', 'Waiting'],
  readWriteLock: ['Read-write lock', 'Held by', 'Waiting'],
  semaphore: ['Semaphore', 'Permits taken', 'Waiting'],
  election: ['Election', 'Leader', 'Candidates'],
  queue: ['Queue', 'At work', 'Waiting items'],
  doubleBarrier: ['Double barrier', 'Inside', 'Waiting to enter'],
  simpleLock: ['Simple lock', 'Held by'],
  barrier: ['Barrier', 'Closed by'],
}

export const recipes = {
  title: 'Locks & queues',

  controls({ path, filter = '', kind = '', contended }, change) {
    if (path !== undefined) {
      return [
        element('a', { href: address('recipes') }, 'All locks and queues'),
        element('h1', {}, znodeLink(path)),
      ]
    }
    const input = element('input', {
      type: 'search',
      value: filter,
      placeholder: 'Filter by path',
      'aria-label': 'Filter by a part of the path',
      spellcheck: 'false',
      oninput: () => apply(),
    })
    const options = Object.entries(KINDS).map(([value, [name]]) =>
      element('option', { value, selected: value === kind }, name),
    )
    const select = element(
      'select',
      { 'aria-label': 'Kind', onchange: () => apply() },
      element('option', { value: '' }, 'All kinds'),
      options,
    )
    const box = element('input', {
      type: 'checkbox',
      checked: contended === '1',
      onchange: () => apply(),
    })
    const apply = () =>
      change({ filter: input.value, kind: select.value, contended: box.checked ? '1' : undefined })
    return [input, select, element('label', { class: 'check' }, box, 'only if somebody waits')]
  },

  async load({ path, filter, kind, contended }) {
    const report = await read('api/recipes', { path, filter, kind, contended })
    return {
      ...report,
      isAll: path !== undefined,
      isFiltered: Boolean(filter || kind || contended),
    }
  },

  show({ total, recipes: shown, isAll, isFiltered }) {
    if (shown.length === 0 && isAll) return empty('Nobody holds it or waits for it now.')
    if (shown.length === 0 && isFiltered) return empty('No recipe matches the filter.')
    if (shown.length === 0) {
      return empty(
        'Nobody holds a lock, leads or waits. Recipes of vivarium/recipes appear here while they are in use.',
      )
    }
    const cards = shown.map((recipe) => card(recipe, isAll))
    const note =
      total > shown.length && `The ${count(shown.length)} most wanted of ${count(total)}.`
    return [
      note ? element('p', { class: 'quiet' }, note) : undefined,
      element('div', { class: 'cards' }, cards),
    ]
  },
}

function card({ kind, path, permits, holding, waiting, holders, waiters }, isAll) {
  const [name, first, others] = KINDS[kind]
  const target = isAll ? undefined : path
  const taken = permits === undefined ? count(holding) : `${count(holding)} of ${count(permits)}`
  const heading = (text, number) => element('h3', {}, text, ' ', element('b', {}, number))
  return element(
    'article',
    { class: 'panel card' },
    element(
      'div',
      { class: 'row' },
      element('span', { class: 'badge' }, name),
      element('h2', {}, znodeLink(path)),
    ),
    element(
      'section',
      { class: 'holders' },
      heading(first, taken),
      element(
        'ul',
        {},
        holders.map((one) => element('li', {}, holder(one, kind))),
      ),
      rest(holding - holders.length, target),
    ),
    others !== undefined &&
      element(
        'section',
        {},
        heading(others, count(waiting)),
        element(
          'ol',
          {},
          waiters.map((one) => element('li', {}, waiter(one))),
        ),
        rest(waiting - waiters.length, target),
      ),
  )
}

/** Shows "and N more" below a truncated list. With `path`, the text links to the page of that recipe. */
function rest(more, path) {
  if (more <= 0) return undefined
  const text = `and ${count(more)} more`
  return path === undefined
    ? element('p', { class: 'quiet' }, text)
    : element('a', { href: address('recipes', { path }), 'data-key': `more ${path}` }, text)
}

function holder(contender, kind) {
  const { znode, since: at, token, data } = contender
  // The name of a temporary item ends in two numbers with a dot between them.
  const folder = /\.\d+$/.test(znode) ? 'temporary' : 'items'
  const item = znode.replace('/locks/item-', `/${folder}/item-`)
  return [
    element('p', { class: 'who' }, who(contender)),
    kind === 'queue' && element('p', {}, znodeLink(item, nameOf(item))),
    data !== undefined && element('p', { class: 'path' }, data),
    element(
      'p',
      { class: 'quiet' },
      'token ',
      element('a', { href: address('znodes', { path: znode }), class: 'number' }, String(token)),
      ' · ',
      since(at),
    ),
  ]
}

function waiter(contender) {
  const { znode, role, since: at } = contender
  const first = role === 'item' ? znodeLink(znode, nameOf(znode)) : who(contender)
  return element('p', { class: 'who' }, first, element('span', { class: 'quiet' }, since(at)))
}

function who({ role, member, session }) {
  return [
    role !== undefined && element('span', { class: `badge ${role}` }, role),
    element('b', {}, member === undefined ? 'ended' : `member ${member}`),
    element('span', { class: 'quiet' }, 'session ', sessionLink(session)),
  ]
}

function nameOf(path) {
  return path.slice(path.lastIndexOf('/') + 1)
}
