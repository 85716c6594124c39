/**
 * The state that higher layers keep for one owner: a session (`session.context`), or all sessions
 * of this thread with the same replica or servers (`origin.context`). It is dropped with its owner.
 *
 * Each part of the state is an object of a class, and is found by that class. So this layer need
 * not know the recipes, and two copies of the package never get each other's objects.
 */

/** A class, whose constructor may be private. */
export interface ClassOf<T> {
  readonly prototype: T
  readonly name: string
}

export class Context {
  /** Not `#private`, so that `util.inspect` shows the whole state. */
  private readonly parts = new Map<ClassOf<unknown>, unknown>()
  private readonly tables = new Map<ClassOf<unknown>, Map<string, unknown>>()

  /** Returns the owner's one object of that class, which the first call constructs with `args`. */
  of<T, Args extends unknown[]>(Part: new (...args: Args) => T, ...args: Args): T {
    let part = this.parts.get(Part) as T | undefined
    if (part === undefined) this.parts.set(Part, (part = new Part(...args)))
    return part
  }

  /** Returns the owner's objects of that class, by a key such as their path. */
  tableOf<T>(Part: ClassOf<T>): Map<string, T> {
    let table = this.tables.get(Part)
    if (table === undefined) this.tables.set(Part, (table = new Map()))
    return table as Map<string, T>
  }
}
