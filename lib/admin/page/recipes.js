/** The console's view of the recipes that are in use. */
import { read } from './api.js'
import { address, element, empty, znodeLink } from './elements.js'
import { card, isTroubled, KINDS } from './recipe-cards.js'
import { count } from './words.js'

/** @import { Change, Fragment } from './main.js' */

export const recipes = {
  title: 'Recipes',

  /**
   * @param {Fragment} parameters
   * @param {Change} change
   */
  controls({ path, filter = '', kind = '', contended }, change) {
    if (path !== undefined) {
      return [
        element('a', { href: address('recipes') }, 'All recipes'),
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

  load,

  /** @param {Awaited<ReturnType<typeof load>>} report */
  show({ total, recipes: shown, isAll, isFiltered }) {
    if (shown.length === 0 && isAll) return empty('Nobody holds it or waits for it now.')
    if (shown.length === 0 && isFiltered) return empty('No recipe matches the filter.')
    if (shown.length === 0) {
      return empty(
        'Nobody holds a lock, leads or waits. Recipes of vivarium/recipes appear here while they are in use.',
      )
    }
    const cards = shown
      .toSorted((left, right) => Number(isTroubled(right)) - Number(isTroubled(left)))
      .map((recipe) => card(recipe, { isAll }))
    const note =
      total > shown.length && `The ${count(shown.length)} most wanted of ${count(total)}.`
    return [
      note ? element('p', { class: 'quiet' }, note) : undefined,
      element('div', { class: isAll ? 'cards single' : 'cards' }, cards),
    ]
  },
}

/** @param {Fragment} parameters */
async function load({ path, filter, kind, contended }) {
  const report = await read('api/recipes', { path, filter, kind, contended, all: 1 })
  return {
    ...report,
    isAll: path !== undefined,
    isFiltered: Boolean(filter || kind || contended),
  }
}
