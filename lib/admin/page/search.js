/** The console's search in the paths and the data of all znodes. */
import { read } from './api.js'
import { element, empty, znodeLink } from './elements.js'
import { count, plural } from './words.js'

export const search = {
  title: 'Search',
  isOnce: true,

  controls({ text = '' }, change) {
    const input = element('input', {
      type: 'search',
      value: text,
      placeholder: 'Text in a path or in data',
      'aria-label': 'Text in a path or in data',
      spellcheck: 'false',
      'data-first': true,
    })
    const onsubmit = (event) => {
      event.preventDefault()
      change({ text: input.value.trim() })
    }
    const button = element('button', { class: 'main' }, 'Search')
    return element('form', { class: 'search', role: 'search', onsubmit }, input, button)
  },

  load: async ({ text }) => (text ? { text, ...(await read('api/search', { text })) } : {}),

  show({ text, total, matches }) {
    if (text === undefined) return empty('Searches all znodes. Letter case does not count.')
    if (total === 0) return empty(`No znode that this console may read has “${text}”.`)
    const cut = total > matches.length ? `; the first ${count(matches.length)} are shown` : ''
    return element(
      'section',
      { class: 'panel' },
      element('p', { class: 'quiet' }, `${plural(total, 'znode')}${cut}`),
      element('ul', { class: 'list matches', 'data-arrows': '' }, matches.map(match)),
    )
  },
}

function match({ path, excerpt }) {
  const [before, found, after] = excerpt ?? []
  return element(
    'li',
    {},
    znodeLink(path),
    excerpt && element('p', { class: 'payload' }, before, element('mark', {}, found), after),
  )
}
