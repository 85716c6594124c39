/**
 * The four-letter words: monitoring commands that a client may send instead of a connect request.
 * four-letter.ts answers them.
 */

export const WORDS = [
  'conf',
  'cons',
  'crst',
  'dirs',
  'dump',
  'envi',
  'hash',
  'isro',
  'mntr',
  'ruok',
  'srst',
  'srvr',
  'stat',
  'wchc',
  'wchp',
  'wchs',
] as const

export type Word = (typeof WORDS)[number]

/**
 * Four-letter words of ZooKeeper that the gateway always refuses, even if the whitelist names them.
 */
const REFUSED: ReadonlySet<string> = new Set(['gtmk', 'stmk'])

export function isWord(text: string): text is Word {
  return (WORDS as readonly string[]).includes(text)
}

/**
 * True if the text is a known four-letter word. A word cannot be mistaken for the length of a
 * frame: read as an integer, its four bytes exceed every frame limit.
 */
export function isKnownWord(text: string): boolean {
  return isWord(text) || REFUSED.has(text)
}
