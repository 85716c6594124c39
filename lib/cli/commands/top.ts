/**
 * `vivarium top`: shows the members and the writes per second, and refreshes them at an interval.
 */
import { codeOf } from '../../core/base/kind.js'
import { epochOf } from '../../core/protocol/zxid.js'
import { onAbort } from '../../app/api/abort.js'
import { isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { Interruption } from '../interruption.js'
import { EXIT, Failure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import { memberTable, membersOf, connectToReplicas } from './member-table.js'
import type { MemberState } from './member-table.js'
import type { Output } from '../output.js'
import { targetsOf } from '../connection/server-socket.js'
import { statusOf } from './status.js'
import { parseDuration } from '../times.js'
import { REPLY_TIMEOUT_MS, waitOptionsOf } from '../timeouts.js'
import type { WaitOptions } from '../timeouts.js'

/**
 * The modes that mean that a server did not answer, or that its answer was not in ZooKeeper's
 * format.
 */
const SILENT_MODES: readonly string[] = ['no answer', 'unknown']

interface Source {
  members(): Promise<readonly MemberState[]>
  close(): void
}

interface Sample {
  readonly at: number
  readonly members: readonly MemberState[]
}

export async function top(flags: Flags, output: Output): Promise<ExitCode> {
  const intervalMs = parseDuration('--interval', flagValue(flags, 'interval') ?? '1s')
  const source = await sourceOf(flags)
  const interruption = new Interruption()
  try {
    const isOnce = output.isJson || isSet(flags, 'once') || !process.stdout.isTTY
    let before = await sampleOf(source)
    let hasAnswered = false
    while (!interruption.signal.aborted) {
      await pause(intervalMs, interruption.signal)
      const now = await sampleOf(source)
      const writesPerSecond = rateOf(before, now)
      const { members } = now
      if (!isOnce) output.clearScreen()
      output.result({ writesPerSecond, members }, () => {
        const rate = writesPerSecond === null ? 'unknown' : String(writesPerSecond)
        return `writes a second: ${rate}\n\n${memberTable(members)}`
      })
      before = now
      hasAnswered ||= members.some(({ mode }) => !SILENT_MODES.includes(mode))
      // Once a member has answered, the display goes on through an outage.
      if (isOnce || !hasAnswered) break
    }
    if (hasAnswered || interruption.signal.aborted) return EXIT.ok
    const names = before.members.map(({ member }) => member).join(', ')
    throw new Failure(
      EXIT.unreachable,
      'CONNECTION_LOSS',
      `no member answers${names && `: ${names}`}`,
    )
  } finally {
    interruption.stop()
    source.close()
  }
}

async function sourceOf(flags: Flags): Promise<Source> {
  const dir = flagValue(flags, 'dir')
  if (dir !== undefined) return directorySource(dir, waitOptionsOf(flags, REPLY_TIMEOUT_MS))
  const { servers, tls } = targetsOf(flags)
  const timeoutMs = waitOptionsOf(flags, REPLY_TIMEOUT_MS).timeout
  return {
    members: async () => {
      const found = await Promise.all(servers.map((server) => statusOf(server, timeoutMs, tls)))
      return found.map(({ server, mode, zxid, znodes }) => {
        return { member: server, mode, zxid: zxid === undefined ? undefined : Number(zxid), znodes }
      })
    },
    close: () => undefined,
  }
}

async function directorySource(dir: string, wait: WaitOptions): Promise<Source> {
  let live = await connectToReplicas(dir, wait)
  return {
    members: async () => {
      // Only new connections find the replicas that have started or resumed.
      try {
        const next = await connectToReplicas(dir, wait)
        live.close()
        live = next
      } catch (error) {
        if (codeOf(error) !== 'CONNECTION_LOSS') throw error
        // No replica runs. Otherwise all are silent, and the former connections name them.
        if (error instanceof Failure) return []
      }
      return membersOf(await live.statuses(), live.silent())
    },
    close: () => live.close(),
  }
}

async function sampleOf(source: Source): Promise<Sample> {
  const members = await source.members()
  return { at: performance.now(), members }
}

/**
 * Returns the writes per second between two samples. Each write increases the newest zxid by one.
 * Returns `null` if the epoch has changed in between.
 */
function rateOf(before: Sample, now: Sample): number | null {
  const [from, to] = [before, now].map(({ members }) => {
    return Math.max(0, ...members.map(({ zxid }) => zxid ?? 0))
  })
  if (from === undefined || to === undefined) return null
  if (epochOf(from) !== epochOf(to)) return null
  return Math.round(((to - from) * 1000) / (now.at - before.at))
}

function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer)
      stop()
      resolve()
    }
    const timer = setTimeout(end, ms)
    const stop = onAbort(signal, end)
  })
}
