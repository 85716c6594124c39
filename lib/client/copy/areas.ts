/**
 * An *area* is a part of the tree that a client caches in its copy (copy.ts): a path and an extent,
 * such as one znode, its children or its subtree. Areas may overlap. This file indexes them by
 * path, and tells how much of a given znode they need.
 */
import { parentOf } from '../../core/protocol/path.js'
import type { Extent, MirrorListener } from '../../app/session/state/mirror.js'

/** What the copy keeps of a path. Each level includes the lower ones. */
export const NEED = {
  nothing: 0,
  /** Only whether the znode exists. */
  name: 1,
  /** The znode's stat and data. */
  znode: 2,
  /** The names of the znode's children. The copy calls such a znode a *listed parent*. */
  folder: 3,
} as const

/**
 * `new`: no round has begun to read the area. `stale`: it must be read again, because events may
 * have been missed. `reading`: the present round reads all of it. `following`: events tell which of
 * its znodes must be read.
 */
export type Phase = 'new' | 'stale' | 'reading' | 'following'

/**
 * One area, shared by all mirrors (subscriptions of recipes, see app/session/state/mirror.ts) with
 * the same path and extent.
 */
export class Area {
  readonly path: string
  readonly extent: Extent
  readonly isSubtree: boolean
  /** One listener object for each mirror, so the set is also the area's reference count. */
  readonly users: Set<MirrorListener> = new Set()
  phase: Phase = 'new'
  isLoaded = false

  constructor(path: string, extent: Extent) {
    this.path = path
    this.extent = extent
    this.isSubtree = extent === 'subtree' || extent === 'atomicSubtree'
  }
}

export type Filter = (area: Area) => boolean

export const isBegun: Filter = ({ phase }) => phase !== 'new'
export const isLoaded: Filter = (area) => area.isLoaded
export const isReading: Filter = ({ phase }) => phase === 'reading'
export const isFollowing: Filter = ({ phase }) => phase === 'following'
export const isAny: Filter = () => true

const NONE: readonly Area[] = []

export function ancestorsOf(path: string): string[] {
  const ancestors: string[] = []
  for (let at = path; at !== '/'; at = parentOf(at)) ancestors.push(parentOf(at))
  return ancestors
}

export class Areas {
  readonly all: Set<Area> = new Set()
  readonly #byPath = new Map<string, readonly Area[]>()
  /** The areas below each path. */
  readonly #below = new Map<string, Set<Area>>()

  at(path: string): readonly Area[] {
    return this.#byPath.get(path) ?? NONE
  }

  below(path: string): Iterable<Area> {
    return this.#below.get(path) ?? NONE
  }

  find(path: string, extent: Extent): Area | undefined {
    return this.at(path).find((area) => area.extent === extent)
  }

  add(area: Area): void {
    this.all.add(area)
    this.#byPath.set(area.path, [...this.at(area.path), area])
    for (const above of ancestorsOf(area.path))
      this.#below.set(above, (this.#below.get(above) ?? new Set<Area>()).add(area))
  }

  delete(area: Area): void {
    this.all.delete(area)
    const others = this.at(area.path).filter((other) => other !== area)
    if (others.length > 0) this.#byPath.set(area.path, others)
    else this.#byPath.delete(area.path)
    for (const above of ancestorsOf(area.path)) {
      const areas = this.#below.get(above)
      areas?.delete(area)
      if (areas?.size === 0) this.#below.delete(above)
    }
  }

  /** Returns the greatest `NEED` that one of the areas which pass the filter has for the path. */
  needOf(path: string, filter: Filter): number {
    if (this.isInSubtree(path, filter)) return NEED.folder
    let need: number = NEED.nothing
    for (const area of this.at(path)) {
      if (filter(area)) need = Math.max(need, area.extent === 'znode' ? NEED.znode : NEED.folder)
    }
    if (need !== NEED.nothing || path === '/') return need
    const parentArea = this.find(parentOf(path), 'children')
    return parentArea !== undefined && filter(parentArea) ? NEED.name : NEED.nothing
  }

  /**
   * True if no area needs more of this parent's children than their names. A long listing then
   * needs no work for each path.
   */
  needsOnlyNames(parentPath: string): boolean {
    return !this.#below.has(parentPath) && !this.isInSubtree(parentPath, isAny)
  }

  isInSubtree(path: string, filter: Filter): boolean {
    for (let at = path; ; at = parentOf(at)) {
      for (const area of this.at(at)) if (area.isSubtree && filter(area)) return true
      if (at === '/') return false
    }
  }

  /**
   * Returns the areas that cover the path: first those at the path, then those at its ancestors.
   */
  around(path: string): Area[] {
    const areas = [...this.at(path)]
    for (let at = path, depth = 1; at !== '/'; depth++) {
      at = parentOf(at)
      for (const area of this.at(at)) {
        if (area.isSubtree || (depth === 1 && area.extent === 'children')) areas.push(area)
      }
    }
    return areas
  }
}
