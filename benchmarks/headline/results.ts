/** The results of the headline run as it writes them to JSON, and how their figures are shown. */
import type { LocalRead } from '../harness/report.js'

/** What a row measures. */
export interface Labels {
  /** The chart that shows the row. */
  readonly kind: 'reads' | 'writes'
  readonly call: string
  readonly load: string
  readonly unit: 'calls' | 'jobs'
  readonly rival: string
}

export interface HeadlineRow extends Labels {
  /** The median of the rounds. */
  readonly perSecond: number
  /** Absent if the rival is not installed. */
  readonly beside?: {
    readonly perSecond: number
    /**
     * The median, the lowest and the highest of the rounds' ratios. Above 1, Vivarium is faster.
     */
    readonly ratio: number
    readonly lowest: number
    readonly highest: number
  }
}

export interface Results {
  readonly machine: string
  readonly reads: readonly LocalRead[]
  readonly rows: readonly HeadlineRow[]
}

/** Further digits would be noise. */
export function rounded(figure: number, digits = 3): string {
  return figure.toLocaleString('en', { maximumSignificantDigits: digits })
}

export function ratioWithRange({ beside }: HeadlineRow): string {
  if (beside === undefined) return 'not installed'
  return `${rounded(beside.ratio, 2)} (${rounded(beside.lowest, 2)}–${rounded(beside.highest, 2)})`
}
