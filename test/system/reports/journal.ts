/** Preloaded into each worker. It records the start of each attempt in a file, before it runs. */
import { subscribe } from 'node:diagnostics_channel'
import { appendFileSync } from 'node:fs'
import type { JobContext } from '../../../lib/index.js'

export interface Start {
  readonly id: string
  readonly pid: number
  readonly at: number
}

subscribe('tracing:vivarium:job:start', (context) => {
  const start: Start = { id: (context as JobContext).id!, pid: process.pid, at: Date.now() }
  appendFileSync(process.env['JOURNAL']!, `${JSON.stringify(start)}\n`)
})
