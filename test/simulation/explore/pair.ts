/**
 * The links between two members, each FIFO in both directions. A broken link still delivers a
 * prefix of its messages until the receiver notices the break. If the space allows it, the next
 * link may be up before that.
 */
import type { Member } from '../../../lib/core/protocol/member.js'
import type { Carried } from './machine.js'
import { MEMBERS } from './row.js'
import { Table } from './table.js'

export type Item =
  | { readonly kind: 'up'; readonly member: Member }
  | { readonly kind: 'message'; readonly message: Carried }

/** 0 is the member with the smaller id. */
export type End = 0 | 1

export interface Link {
  /**
   * Tells links of one pair apart, which exist at the same time; a newer one has a larger number.
   */
  readonly generation: number
  readonly broken: boolean
  /** For each end: true if it has noticed the break, or is dead. */
  readonly gone: readonly [boolean, boolean]
  /** Items on their way to each end, oldest first. */
  readonly way: readonly [readonly number[], readonly number[]]
}

export type Pair = readonly Link[]

export const NO_LINK: Pair = []

/** The members of each pair, by its number. */
export const ENDS: readonly (readonly [number, number])[] = [
  [0, 1],
  [0, 2],
  [1, 2],
  [0, 3],
  [1, 3],
  [2, 3],
]

export class Pairs {
  readonly #table = new Table<Pair>()
  readonly items: Table<Item> = new Table()

  get size(): number {
    return this.#table.size
  }

  at(pair: number): Pair {
    return this.#table.at(pair)
  }

  put(pair: Pair): number {
    let key = ''
    for (const { generation, broken, gone, way } of pair) {
      key += `${generation}${broken ? 'x' : '-'}${gone[0] ? 1 : 0}${gone[1] ? 1 : 0}`
      key += `${way[0].join()}>${way[1].join()};`
    }
    return this.#table.put(key, () => pair)
  }

  item(item: Item): number {
    return this.items.putData(item)
  }
}

export function otherEnd(end: End): End {
  return end === 0 ? 1 : 0
}

function both<T>(end: End, mine: T, other: T): readonly [T, T] {
  return end === 0 ? [mine, other] : [other, mine]
}

export function connect(pair: Pair, members: readonly [number, number]): Pair {
  const generation = 1 + Math.max(0, ...pair.map((link) => link.generation))
  // Each end first receives the identity of the other one.
  const way = [[members[1]], [members[0]]] as const
  return [...pair, { generation, broken: false, gone: [false, false], way }]
}

export function findLink(pair: Pair, generation: number): Link | undefined {
  return pair.find((link) => link.generation === generation)
}

export function linkOf(links: Pair, generation: number): Link {
  const link = findLink(links, generation)
  if (link === undefined) throw new Error('no such link')
  return link
}

function replace(pair: Pair, link: Link, change: Partial<Link>): Pair {
  return pair
    .map((each) => (each.generation === link.generation ? { ...each, ...change } : each))
    .filter(({ gone }) => !gone[0] || !gone[1])
}

/** Messages to a broken link are lost. */
export function send(pair: Pair, generation: number, to: End, item: number): Pair {
  const link = findLink(pair, generation)
  if (link === undefined || link.broken) return pair
  const way = both(to, [...link.way[to], item], link.way[otherEnd(to)])
  return replace(pair, link, { way })
}

/** The oldest item has arrived at that end. */
export function arrive(pair: Pair, link: Link, end: End): Pair {
  return replace(pair, link, { way: both(end, link.way[end].slice(1), link.way[otherEnd(end)]) })
}

export function breakLink(pair: Pair, link: Link): Pair {
  return replace(pair, link, { broken: true })
}

/** That end closes the link. It receives nothing more, but its sent messages may arrive. */
export function close(pair: Pair, generation: number, end: End): Pair {
  const link = findLink(pair, generation)
  if (link === undefined || link.gone[end]) return pair
  // Its next input from this link is the notice of the close.
  return replace(pair, link, { broken: true, way: both(end, [], link.way[otherEnd(end)]) })
}

/** That end notices the break. Its remaining messages are lost. */
export function forget(pair: Pair, link: Link, end: End): Pair {
  return replace(pair, link, {
    gone: both(end, true, link.gone[otherEnd(end)]),
    way: both(end, [], link.way[otherEnd(end)]),
  })
}

/** The member at that end is dead. */
export function die(pair: Pair, end: End): Pair {
  let rest = pair
  for (const { generation } of pair) {
    const link = findLink(rest, generation)
    if (link !== undefined) rest = forget(breakLink(rest, link), link, end)
  }
  return rest
}

/** A link's number grows with its generation and identifies the peer. */
export function linkNumber(generation: number, other: number): number {
  return generation * MEMBERS + other
}

export function linkFrom(number: number): [generation: number, other: number] {
  return [Math.floor(number / MEMBERS), number % MEMBERS]
}

export function pairOf(member: number, other: number): [pair: number, end: End] {
  const last = Math.max(member, other)
  return [(last * (last - 1)) / 2 + Math.min(member, other), member < other ? 0 : 1]
}

/** The member at that end of a pair, and the one at the other. */
export function memberAt(pair: number, end: End): [member: number, other: number] {
  const [one = 0, other = 0] = ENDS[pair] ?? []
  return end === 0 ? [one, other] : [other, one]
}
