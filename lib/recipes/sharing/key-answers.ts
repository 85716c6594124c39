/**
 * Decides how long a copy keeps the results of a batch for its writer. A replica keeps them while the writer's session
 * lives. If a process cannot see that session, it keeps them until a time of the table.
 */
import { storedIdOf } from './key-znodes.js'
import type { Answer, KeysPlace, StoredId } from './key-znodes.js'

/** The results by the position of their batch. */
export type Answers = Map<number, Answer>

/** The id in a batch whose writer was between two sessions. */
const UNKNOWN_SESSION = 0

/** Drops the results that a writer has confirmed up to the position `done`. */
export function confirmAnswers(answers: Answers, writer: StoredId, done: number): void {
  if (answers.get(done)?.session === UNKNOWN_SESSION) answers.delete(done)
  if (answers.get(done)?.session !== writer) return
  for (const { position, session } of answers.values()) {
    if (position > done) return
    if (session === writer) answers.delete(position)
  }
}

/** Call it for a batch that was just written. If it names an ended session, that session's successor has sent it. */
export function checkWriter(place: KeysPlace, answers: Answers, position: number): void {
  const answer = answers.get(position)
  if (answer !== undefined && place.folder === undefined && !isLiving(place, answer))
    answers.set(position, { ...answer, session: UNKNOWN_SESSION })
}

/** Drops the results that no writer needs at that time of the table. */
export function dropAnswers(place: KeysPlace, answers: Answers, time: number): void {
  for (const answer of answers.values())
    if (!isNeeded(place, answer, time)) answers.delete(answer.position)
}

export function isNeeded(place: KeysPlace, answer: Answer, time: number): boolean {
  const { session: writer, until = 0 } = answer
  if (writer === UNKNOWN_SESSION) return until > time
  if (place.folder === undefined) return isLiving(place, answer)
  return writer === storedIdOf(place.session) || until > time
}

function isLiving({ session }: KeysPlace, { session: writer }: Answer): boolean {
  return typeof writer === 'number' && session.scope.state.hasSession(writer)
}
