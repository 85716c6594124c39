/** Explains the znodes in which a queue keeps its jobs, for the view of the tree. */
import { address, element } from './elements.js'

/** @import { Znode } from '../console/page-types.js' */
/** @import { QueuePart } from '../queue-paths.js' */

/** @type {Record<QueuePart['role'], [name: string, contents: string, harm: string]>} */
const PARTS = {
  batch: [
    'changes of jobs',
    'It has one write to the jobs',
    'Jobs may be lost or run twice, or the queue may become unreadable.',
  ],
  checkpoint: [
    'checkpoint of jobs',
    'It has a snapshot of the jobs',
    'All jobs may be lost, or the queue may become unreadable.',
  ],
  segment: [
    'values of jobs',
    'It has values, results and errors of jobs',
    'Every job that has data in it loses that data.',
  ],
  owner: [
    'worker',
    'It stands for a process that takes jobs',
    'Without it, the running jobs of that process count as crashed, and run again.',
  ],
  lock: [
    'checkpoint lock',
    'It exists while a process writes a snapshot of the jobs',
    'Without it, that process may have to begin again.',
  ],
}

/** @param {QueuePart} part */
export function partName({ role }) {
  return PARTS[role][0]
}

/** @param {Znode} znode */
export function partNote({ queuePart }) {
  if (queuePart === undefined) return undefined
  const { queue, role } = queuePart
  const link = element('a', { class: 'path', href: address('queue', { path: queue }) }, queue)
  return element('p', { class: 'panel' }, `${PARTS[role][1]} of the queue `, link, '.')
}

/** @param {QueuePart | undefined} part */
export function partWarning(part) {
  if (part === undefined) return undefined
  const advice = 'To delete or retry jobs, use the page of the queue.'
  const text = `The queue ${part.queue} manages this znode. ${PARTS[part.role][2]} ${advice}`
  return element('p', { class: 'problem' }, text)
}
