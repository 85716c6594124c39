/** Decides which mirrors get which events for an update of the copy. */
import type { WatchEvent, WatchEventType } from '../../core/protocol/watch-event.js'
import type { Change } from '../../core/tree/change.js'
import type { MirrorListener } from '../../app/session/mirror.js'
import type { Area, Areas } from './areas.js'
import type { Parent } from './update.js'

const TYPES = {
  created: 'NodeCreated',
  deleted: 'NodeDeleted',
  data: 'NodeDataChanged',
} as const satisfies Record<Change['kind'], WatchEventType>

export type Report = readonly [Area, MirrorListener, WatchEvent]

/** Call it before the areas of the round count as loaded. */
export function reportUpdate(
  areas: Areas,
  changes: readonly Change[],
  parents: readonly Parent[],
  zxid: number,
): Report[] {
  const reports: Report[] = []
  const add = (type: WatchEventType, path: string, wants: (area: Area) => boolean): void => {
    const event = Object.freeze({ type, path, zxid })
    for (const area of areas.around(path)) {
      if (!area.isLoaded || !wants(area)) continue
      for (const user of area.users)
        if (user.onEvent !== undefined) reports.push([area, user, event])
    }
  }
  for (const { kind, path } of changes)
    add(TYPES[kind], path, (area) => kind !== 'data' || hasZnode(area, path))
  for (const { path, isNamed } of parents) {
    add('NodeChildrenChanged', path, (area) =>
      area.extent === 'znode' ? true : !isNamed && hasZnode(area, path),
    )
  }
  return reports
}

/** False if the area has only the name of the path. */
function hasZnode(area: Area, path: string): boolean {
  return area.isSubtree || area.path === path
}
