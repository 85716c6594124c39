/**
 * Checks a history against the model. The committed writes give a sequence of states. Each write
 * must have the model's result, and each read must show a state that its consistency allows.
 * A caller must get results and events in the order of those states.
 */
import { describe } from './history.js'
import type { Call, History } from './history.js'
import { ALL_KEYS, apply, canShow, isFresh, isRead, keepsOrder, overlaps } from './model.js'
import type { Read, State } from './model.js'

/** Wall clocks count whole ms. */
const ROUNDING_MS = 2

/** Returns the first violation. */
export function replay(history: History): string | undefined {
  const { calls, commits } = history
  const states: State[] = [new Map()]
  for (const { call, time } of commits) {
    const [state, result] = apply(states.at(-1)!, call.operation, time)
    states.push(state)
    if (call.error === 'TimeoutError') return `written despite its error: ${describe(call)}`
    if (call.end !== undefined && call.result !== result)
      return `wrong result: ${describe(call)} must give ${String(result)}`
  }
  for (const call of calls.toSorted((left, right) => left.start.step - right.start.step)) {
    if (call.end === undefined) continue
    const violation = isRead(call.operation)
      ? (placeRead(call as Call<Read>, calls, states) ??
        checkNotOutdated(call as Call<Read>, history, states))
      : checkWrite(call, history)
    if (violation !== undefined) return violation
  }
  return checkEventsComeFirst(history)
}

/** A read delivers nothing older than an event or a write's result that its caller has. */
function checkNotOutdated(
  read: Call<Read>,
  { calls, events }: History,
  states: readonly State[],
): string | undefined {
  const isKnown = (caller: string, key: string, step = Infinity): boolean =>
    caller === read.caller && step < read.end!.step && overlaps(key, read.operation.key)
  const isBefore = (position = 0): boolean =>
    position > read.position! &&
    !states.slice(position, read.end!.committed + 1).some((state) => shows(read, state))
  for (const { caller, key, step, value, previous } of events) {
    if (!isKnown(caller, key, step)) continue
    const isOutdated =
      value === undefined
        ? valuesOf(read).includes(previous)
        : isBefore(states.findIndex((state) => state.get(key)?.value === value))
    if (isOutdated) return `outdated read: ${describe(read)} came after the event in step ${step}`
  }
  const write = calls.find(
    ({ caller, operation, end, position }) =>
      !isRead(operation) && isKnown(caller, operation.key, end?.step) && isBefore(position),
  )
  return write && `outdated read: ${describe(read)} came after ${describe(write)}`
}

/** The event of a value comes before its write resolves, and before a read delivers it. */
function checkEventsComeFirst({ calls, events }: History): string | undefined {
  for (const { caller, step, value } of events) {
    if (value === undefined) continue
    const early = calls.find(
      (call) =>
        call.caller === caller &&
        (call.end?.step ?? Infinity) < step &&
        valuesOf(call).includes(value),
    )
    if (early) return `late event: ${describe(early)} came before its event in step ${step}`
  }
  return undefined
}

/** Returns what a call has written or read, among other results. */
function valuesOf({ operation, result }: Call): unknown[] {
  return isRead(operation) ? [result].flat(2) : [result, operation.value]
}

/** Also checks that no earlier read has seen this write. */
function checkWrite(call: Call, { calls, compactions }: History): string | undefined {
  const { position = Infinity } = call
  if (position > call.end!.committed) return `resolved without a commit: ${describe(call)}`
  const before = latestBefore(call, calls)
  if (before === undefined || before.position! < position) return undefined
  const isCompacted = compactions.some(
    ({ committed, step }) => committed >= position && step < before.end!.step,
  )
  // The manual's one exception: the reader has had to load a checkpoint that includes the write.
  if (isCompacted && isRead(before.operation)) return undefined
  return `wrong order: ${describe(call)} has overtaken ${describe(before)}`
}

/** Gives the read the earliest state that fits, which leaves the most freedom to later calls. */
function placeRead(
  call: Call<Read>,
  calls: readonly Call[],
  states: readonly State[],
): string | undefined {
  const before = latestBefore(call, calls)
  const earliest = before?.position ?? 0
  const allowed = states.slice(earliest, call.end!.committed + 1)
  const index = allowed.findIndex((state) => shows(call, state))
  if (index >= 0) return void (call.position = earliest + index)
  return before !== undefined && states.slice(0, earliest).some((state) => shows(call, state))
    ? `stale read: ${describe(call)} must follow ${describe(before)}`
    : `wrong result: ${describe(call)} fits no state`
}

/** Of the calls that must take effect before `call`, returns the one with the greatest position. */
function latestBefore(call: Call, calls: readonly Call[]): Call | undefined {
  const { caller, operation, start } = call
  const seesOthers = !isRead(operation) || isFresh(operation)
  let latest: Call | undefined
  for (const other of calls) {
    if (other.end === undefined || other.start.step >= start.step) continue
    if ((other.position ?? 0) <= (latest?.position ?? 0)) continue
    const isOwn = other.caller === caller
    const isBefore =
      other.end.step < start.step
        ? isOwn || seesOthers
        : isOwn && keepsOrder(other.operation, operation)
    if (isBefore) latest = other
  }
  return latest
}

function shows({ operation, start, end, result }: Call<Read>, state: State): boolean {
  const fits = (key: string, value: unknown): boolean =>
    canShow(state.get(key), value, start.time - ROUNDING_MS, end!.time + ROUNDING_MS)
  if (operation.key !== ALL_KEYS) return fits(operation.key, result)
  const found = new Map(result as [string, number][])
  return [...state.keys(), ...found.keys()].every((key) => fits(key, found.get(key)))
}
