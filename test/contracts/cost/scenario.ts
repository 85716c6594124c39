/**
 * Runs a scenario of the cost table with some others and with ten times as many, and compares the
 * costs of each row.
 */
import { finished, onStage } from '../stage.js'
import type { Kind, Stage } from '../stage.js'
import { costOf } from './meter.js'
import type { Cost } from './meter.js'

/** Measures a call as a row of the table, and returns its result. */
type Measure = <T>(title: string, call: () => T | Promise<T>) => Promise<T>

export interface Bench extends Stage {
  /**
   * The names of the others. They are as long as a SHA-256 hash, so that batches reach their
   * limits.
   */
  readonly names: readonly string[]
  /** For a call about one item or key. */
  readonly one: Measure
  /** For a call about all of them. */
  readonly all: Measure
  /** Makes a call for each name, or for that share of them. It is not measured. */
  readonly fill: (call: (name: string) => unknown, share?: number) => Promise<void>
}

export type Scenario = (bench: Bench) => Promise<void>

interface Row {
  readonly about: 'one' | 'all'
  readonly cost: Cost
}

/** `work` is the sum of a call's work, and `message` is its largest request or answer. */
export interface Violation {
  readonly title: string
  readonly rule: 'work' | 'message'
  readonly figures: string
}

const FILL_BATCH = 500
/** Work that a call leaves to the background counts, if it begins within this time. */
const AFTERMATH_MS = 100
/** The factor by which the work may grow with ten times the others. */
const GROWTH_MAX = { one: 1.25, all: 12.5 }
/**
 * A batch may still be filling up with few others, but a message without a bound grows tenfold.
 */
const MESSAGE_GROWTH_MAX = 5
/**
 * The work that may come on top. For `one` that is a heartbeat or a timer. For `all` it is a
 * further pass over the others, such as a checkpoint that a smaller store does not write yet.
 */
function extraWork(many: number): Record<Row['about'], Cost> {
  return {
    one: { reads: 20, steps: 500, requests: 5, bytes: 1000, largest: 5000 },
    all: { reads: many, steps: 2 * many, requests: many / 100, bytes: 600 * many, largest: 5000 },
  }
}

function rowsOf(scenario: Scenario, kind: Kind, count: number): Promise<Map<string, Row>> {
  return onStage(kind, async (stage) => {
    const { world, machine } = stage
    const rows = new Map<string, Row>()
    const names = Array.from({ length: count }, (_, index) => String(index).padStart(64, 'f'))
    const measure =
      (about: Row['about']): Measure =>
      async <T>(title: string, call: () => T | Promise<T>) => {
        if (rows.has(title)) throw new Error(`two rows have the title ${title}`)
        await world.advance(AFTERMATH_MS)
        let result!: T
        const cost = await costOf(machine, async () => {
          result = await finished(world, call()).catch((cause: unknown) => {
            throw new Error(`${title} has failed with ${count} others`, { cause })
          })
          await world.advance(AFTERMATH_MS)
        })
        rows.set(title, { about, cost })
        return result
      }
    const fill: Bench['fill'] = async (call, share = 1) => {
      const some = names.slice(0, share * count)
      for (let at = 0; at < some.length; at += FILL_BATCH)
        await finished(world, Promise.all(some.slice(at, at + FILL_BATCH).map(call)))
    }
    await scenario({ ...stage, names, fill, one: measure('one'), all: measure('all') })
    return rows
  })
}

export async function compare(
  scenario: Scenario,
  kind: Kind,
  count: number,
): Promise<{ titles: string[]; violations: Violation[] }> {
  const few = await rowsOf(scenario, kind, count)
  const many = await rowsOf(scenario, kind, 10 * count)
  const extra = extraWork(10 * count)
  const violations: Violation[] = []
  for (const [title, { about, cost: before }] of few) {
    const after = many.get(title)!.cost
    const check = (rule: Violation['rule'], factor: number, units: (keyof Cost)[]): void => {
      const figures = units
        .filter((unit) => after[unit] > factor * before[unit] + extra[about][unit])
        .map((unit) => `${unit} grew from ${before[unit]} to ${after[unit]}`)
      if (figures.length > 0) violations.push({ title, rule, figures: figures.join(', ') })
    }
    check('work', GROWTH_MAX[about], ['reads', 'steps', 'requests', 'bytes'])
    check('message', MESSAGE_GROWTH_MAX, ['largest'])
  }
  return { titles: [...few.keys()], violations }
}
