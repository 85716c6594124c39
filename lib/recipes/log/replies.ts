/**
 * The reply cache of a log. Each process keeps the results of every applied batch
 * of commands, and copies them into checkpoints, because the batch's writer may skip its own batch
 * when it catches up by a snapshot.
 *
 * This file decides when a reply can be dropped: when its writer has acknowledged it, or when the
 * writer's session has ended. A process that cannot see that session, such as a client, keeps the
 * reply until its deadline `until`.
 */
import type { BatchReply, ReadableLog, StoredId } from './log-znodes.js'

/** The cached replies, by the position of their batch in the log. */
export type ReplyCache<Result = unknown> = Map<number, BatchReply<Result>>

/** The session id in a batch whose writer was between two sessions. */
const UNKNOWN_SESSION = 0

/** Drops the replies that a writer has acknowledged: its own, up to the position `done`. */
export function acknowledgeReplies(replies: ReplyCache, writer: StoredId, done: number): void {
  if (replies.get(done)?.session === UNKNOWN_SESSION) replies.delete(done)
  if (replies.get(done)?.session !== writer) return
  for (const { position, session } of replies.values()) {
    if (position > done) return
    if (session === writer) replies.delete(position)
  }
}

/**
 * Call this for a batch that was just written. If the batch names a session that has ended, the
 * writer has resumed and sent it in a later session. The reply is then kept until its deadline.
 */
export function checkWriter(log: ReadableLog, replies: ReplyCache, position: number): void {
  const reply = replies.get(position)
  if (reply !== undefined && log.source.hasSession(reply.session) === false)
    replies.set(position, { ...reply, session: UNKNOWN_SESSION })
}

/** Drops the replies that no writer needs any more. `time` is on the scale of `LogTable.time`. */
export function dropReplies(log: ReadableLog, replies: ReplyCache, time: number): void {
  for (const reply of replies.values())
    if (!isNeeded(log, reply, time)) replies.delete(reply.position)
}

export function isNeeded(log: ReadableLog, reply: BatchReply, time: number): boolean {
  const { session: writer, until = 0 } = reply
  if (writer === UNKNOWN_SESSION) return until > time
  return log.source.hasSession(writer) ?? until > time
}
