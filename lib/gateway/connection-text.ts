/** Prints connections like ZooKeeper's `cons` and `stat`. */
import { hexOfLong } from '../shell/jute/long.js'
import type { ConnectionReport, GatewayReport } from './report.js'

/** Returns one line for each connection. */
export function connectionsText(gateway: GatewayReport, isBrief: boolean): string {
  return gateway
    .connections()
    .map((connection) => `${connectionText(connection, isBrief)}\n`)
    .join('')
}

/** Formats an address like Java. The host name before the slash is empty. */
export function addressText(connection: ConnectionReport): string {
  const { remoteAddress, remotePort } = connection
  return remoteAddress.includes(':')
    ? `/[${remoteAddress}]:${remotePort}`
    : `/${remoteAddress}:${remotePort}`
}

function connectionText(connection: ConnectionReport, isBrief: boolean): string {
  const { outstanding, counters, sessionId } = connection
  // ZooKeeper prints the socket's Java NIO interest set here: 1 is OP_READ, and 0 means that
  // reading is paused.
  const interest = connection.isPaused ? 0 : 1
  const { received, sent } = counters
  const packets = `queued=${outstanding},recved=${received},sent=${sent}`
  const details = isBrief || sessionId === 0 ? '' : sessionText(connection)
  return ` ${addressText(connection)}[${interest}](${packets}${details})`
}

function sessionText(connection: ConnectionReport): string {
  const { sessionId, timeoutMs, establishedAt, counters, last } = connection
  const parts = [
    `sid=0x${hexOfLong(sessionId)}`,
    `lop=${last.operation}`,
    `est=${establishedAt}`,
    `to=${timeoutMs}`,
    ...(last.xid >= 0 ? [`lcxid=0x${last.xid.toString(16)}`] : []),
    `lzxid=0x${last.zxid < 0 ? 'f'.repeat(16) : last.zxid.toString(16)}`,
    `lresp=${last.at}`,
    `llat=${last.latencyMs}`,
    `minlat=${counters.latencyMsMin}`,
    `avglat=${Math.floor(counters.latencyMsAverage)}`,
    `maxlat=${counters.latencyMsMax}`,
  ]
  return `,${parts.join(',')}`
}
