/**
 * The options of MiniSearch. The build makes the index with them, and the browser searches with
 * them.
 */
import { stemmer } from 'stemmer'
import { SPELLINGS, SYNONYMS, WEAK_WORDS } from './thesaurus.js'

const STOP_WORDS = new Set(
  `a about am an and any anyone are as at be been being but by can could did do does doing for from had has have how i if in into is it its
  me my need of on or our possible s should so some t than that the their them then there these they this those to us ve via want was way we
  were what when where whether which while who why will with would you your`.split(/\s+/),
)

/** Returns the stems of a word or a compound, with a space between them. */
const stemsOf = (phrase) =>
  phrase
    .split(' ')
    .map((word) => stemmer(word))
    .join(' ')

/** Maps the stems of each word of some groups to the stem of its group's first word. */
const firstWords = (groups) =>
  new Map(groups.flatMap((group) => group.map((word) => [stemsOf(word), stemmer(group[0])])))

const SPELLING_OF = firstWords(SPELLINGS)
const MEANING_OF = firstWords(SYNONYMS)
const COMPOUNDS = new Map(
  SPELLINGS.flatMap((group) =>
    group.filter((word) => word.includes(' ')).map((word) => [stemsOf(word), group[0]]),
  ),
)
const WEAK = new Set(WEAK_WORDS.map((word) => stemmer(word)))

/** The weight of a page. The first pattern that matches its address counts. */
const WEIGHTS = [
  [/^\/docs\/guide\/tutorial/, 0.6],
  [/^\/docs\/guide\//, 1.3],
  [/^\/docs\/api\/cli/, 0.6],
  [/^\/docs\/api\//, 0.22],
  [/^\/(docs\/internals\/|CHANGELOG|CONTRIBUTING)/, 0.25],
  [/^\/(examples|benchmarks)\/|^\/docs\/(index\.html)?(#|$)/, 0.6],
]

/**
 * Marks a term that is a whole name of the API. Such a term matches only in the field `name`. The
 * mark has two characters, because a fuzzy search for the plain word would bridge one.
 */
const EXACT = '=='

/**
 * Returns the words of a text. A name in camelCase counts as itself and as its parts, and a
 * compound such as "time out" counts as one word.
 */
function wordsOf(text) {
  const words = (text.match(/[\p{L}\p{N}]+/gu) ?? []).flatMap((word) => {
    const parts = word.split(/(?<=\p{Ll})(?=\p{Lu})/u)
    return parts.length === 1 || /^(ZooKeeper|BullMQ|NestJS|\w+Script)$/.test(word)
      ? word
      : [word, ...parts]
  })
  const stems = words.map((word) => stemmer(word))
  const joined = []
  for (let at = 0; at < words.length; at += 1) {
    const compound = COMPOUNDS.get(`${stems[at]} ${stems[at + 1]}`)
    joined.push(compound ?? words[at])
    if (compound !== undefined) at += 1
  }
  return joined
}

/**
 * Returns the names that lead straight to a section of the API reference. A member such as
 * `timeout` needs its class: it is also a word.
 */
function namesOf({ id, title, titles }) {
  if (!/^\/docs\/api\/.*\/(classes|functions|interfaces|type-aliases|variables)\//.test(id))
    return ''
  const name = title.replace(/[(?].*/, '').trim()
  if (titles.length === 0) return name
  if (titles.length === 1) return ''
  const owner = titles[0].trim()
  const names = [`${owner}.${name}`, `${owner[0].toLowerCase()}${owner.slice(1)}.${name}`]
  return [...names, ...(/.[A-Z]/.test(name) ? [name] : [])].join(' ')
}

function tokenizeQuery(query) {
  const name = /^\s*([\w.]+)(\(\))?\s*$/.exec(query)?.[1]
  return [...new Set(wordsOf(query)), ...(name === undefined ? [] : [EXACT + name])]
}

const isSynonym = (stem) => (MEANING_OF.get(stem) ?? stem) !== stem

/** Returns the stem of a word in the manual's spelling, or null for a stop word. */
function stemOf(word) {
  if (STOP_WORDS.has(word.toLowerCase())) return null
  const stem = stemmer(word)
  return SPELLING_OF.get(stem) ?? stem
}

/**
 * Returns the terms of a word: its stem, and for a synonym also the stem of the manual's word. So
 * the words of a group find each other, and a section with the reader's own word comes first,
 * because MiniSearch multiplies a score by the number of matched terms.
 */
function processTerm(term) {
  if (term.startsWith(EXACT)) return term
  const stem = stemOf(term)
  return isSynonym(stem) ? [stem, MEANING_OF.get(stem)] : stem
}

/**
 * Returns the weight of a term of the query. A synonym counts little, because the manual's word is
 * searched for as well.
 */
const boostTerm = (term) => (WEAK.has(term) || isSynonym(term) ? 0.3 : 1)

/** Tells whether a term may also match as a prefix, or with a typing error. */
const isPlain = (term) => !term.startsWith(EXACT) && !WEAK.has(term)

export const miniSearch = {
  options: {
    fields: ['title', 'titles', 'text', 'name'],
    extractField: (section, field) => (field === 'name' ? namesOf(section) : section[field]),
    tokenize: (text, field) =>
      field === 'name'
        ? (text.match(/\S+/g) ?? []).map((name) => EXACT + name)
        : wordsOf(text.replaceAll(/&#?\w+;/g, ' ')),
    processTerm,
  },
  searchOptions: {
    tokenize: tokenizeQuery,
    combineWith: 'OR',
    boostTerm,
    prefix: (term) => isPlain(term) && term.length >= 4,
    fuzzy: (term) => (isPlain(term) && term.length >= 6 ? 1 : false),
    weights: { prefix: 0.25, fuzzy: 0.15 },
    boost: { title: 3, titles: 1, text: 1, name: 500 },
    // With a small lower bound `d`, a long section does not win by merely mentioning every word.
    bm25: { k: 1.2, b: 0.6, d: 0.2 },
    boostDocument: (id) => WEIGHTS.find(([pattern]) => pattern.test(id))?.[1] ?? 1,
  },
}
