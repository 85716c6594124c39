/**
 * The common part of `vivarium queue|schedule|store|limit|settings [NAME [ACTION]]`. It validates
 * the arguments, opens a session, finds the resource with that name, and calls the action. A
 * *resource* is a named object that a program gets from `open`, as in `shared.queue(NAME)`. Each of
 * the five commands is a `ResourceType` in a file of this folder.
 */
import { ADAPTERS } from '../../admin/limit-keys.js'
import { storedTextOf } from '../../admin/shown-text.js'
import { decodeName } from '../../app/api/names.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { znodeNameOf } from '../../recipes/common/named-paths.js'
import { fetchChildren } from '../../recipes/common/reads.js'
import { isSet } from '../command.js'
import type { Flags, ParsedArgs } from '../command.js'
import { EXIT, Failure, failureOf, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import { parseJsonArgument } from '../json-values.js'
import type { Output } from '../output.js'
import { withSession } from '../connection/recipe-session.js'
import { ignore, ignoring } from '../../app/api/ignored-errors.js'
import { printRecord, printRows, quoted } from './records.js'
import type { OutputRecord } from './records.js'

/** The message for an unknown name shows this many known ones. */
const NAMES_MAX = 10

/**
 * One queue, schedule, store, rate limiter or set of settings, with everything that an action needs
 * to work on it.
 */
export interface Resource {
  readonly name: string
  readonly path: string
  readonly session: Coordinator
  readonly signal: AbortSignal
  readonly flags: Flags
  readonly output: Output
}

interface Action {
  /**
   * The placeholders of the action's arguments. `a|b` allows only these values. If the last is
   * `JSON`, that argument is parsed.
   */
  readonly positionals?: readonly string[]
  /** The flags that the action accepts. */
  readonly options?: readonly string[]
  /** `word` is the action's first argument, and `value` is its parsed `JSON` argument. */
  run(resource: Resource, word: string, value: unknown): Promise<void>
}

export interface ResourceType {
  readonly noun: string
  /** The znode whose children are the resources of this type. */
  readonly parentPath: string
  /** Lists the resources, if some have no such child. */
  readonly fetchNames?: typeof fetchChildren
  /** A sentence for the user that explains why a correct name may have nothing stored. */
  readonly missingHint: string
  /** True if adapters keep data of this type. It is not below `parentPath`. */
  readonly hasAdapters?: boolean
  /** True if the actions work on the data of the adapter at that path too. */
  readonly readsAdapter?: (session: Coordinator, path: string) => Promise<boolean>
  /** Returns the columns for the list of all names. */
  summary(resource: Resource): Promise<OutputRecord>
  /** Prints one resource when no action is given. By default, its summary is printed. */
  show?(resource: Resource): Promise<void>
  readonly actions: Readonly<Record<string, Action>>
}

/** @param ownOptions The flags of this command that only some of its actions accept. */
export async function dispatch(
  resourceType: ResourceType,
  ownOptions: readonly string[],
  { flags, positionals }: ParsedArgs,
  output: Output,
): Promise<ExitCode> {
  const [name, verb, ...rest] = positionals
  const action = verb === undefined ? undefined : actionOf(resourceType, verb, rest)
  // A script may pass --yes to every action.
  const allowed = ['yes', ...(action?.options ?? [])]
  const stray = ownOptions.find((option) => option in flags && !allowed.includes(option))
  if (stray !== undefined) {
    const verbs = Object.keys(resourceType.actions).filter((each) =>
      resourceType.actions[each]?.options?.includes(stray),
    )
    throw usageFailure(`--${stray} is only for these actions: ${verbs.join(', ')}`)
  }
  const value =
    action?.positionals?.at(-1) === 'JSON' ? await parseJsonArgument(rest.at(-1) ?? '') : undefined
  await withSession(flags, async (session, signal) => {
    await session.patient.sync('/')
    const resourceOf = (
      own: string,
      child: string,
      parent = resourceType.parentPath,
    ): Resource => ({
      name: own,
      path: `${parent}/${child}`,
      session,
      signal,
      flags,
      output,
    })
    const { fetchNames = fetchChildren, parentPath } = resourceType
    const children = (await fetchNames(session, parentPath)).toSorted()
    const all = children.map((child) => resourceOf(nameIn(child), child))
    // The adapters that this command cannot read. It opens only those that it may need.
    const adapters: string[] = []
    for (const child of await adaptersOf(resourceType, session)) {
      if (name !== undefined && child !== znodeNameOf(name)) continue
      const adapter = resourceOf(nameIn(child), child, ADAPTERS)
      const isRead = !children.includes(child) && (await isReadAdapter(resourceType, adapter))
      if (isRead) all.push(adapter)
      else adapters.push(child)
    }
    if (name === undefined) {
      if (adapters.length > 0) output.note(adapterText(adapters))
      else if (all.length === 0)
        output.note(`there is nothing to list. ${resourceType.missingHint}`)
      return all.length === 0 ? undefined : listAll(resourceType, all, output)
    }
    const wanted = resourceOf(name, znodeNameOf(name))
    const isKnown = isSet(flags, 'create') || all.some(({ path }) => path === wanted.path)
    const stored = await storedTextOf(name, (own) => all.some((each) => each.name === own))
    const resource = isKnown ? wanted : all.find((each) => each.name === stored)
    if (resource === undefined) {
      if (adapters.length > 0) throw notFound(adapterText(adapters))
      throw unknownName(resourceType, name, all, allowed.includes('create'))
    }
    if (action !== undefined) return action.run(resource, rest[0] ?? '', value)
    return (
      resourceType.show?.(resource) ??
      printRecord(output, { name: resource.name, ...(await resourceType.summary(resource)) })
    )
  }).finally(() => output.endProgress())
  return EXIT.ok
}

export function notFound(message: string): Failure {
  return new Failure(EXIT.refused, 'NOT_FOUND', message)
}

function actionOf({ noun, actions }: ResourceType, verb: string, found: readonly string[]): Action {
  const action = Object.hasOwn(actions, verb) ? actions[verb] : undefined
  if (action === undefined) {
    const verbs = Object.keys(actions).join('|')
    throw usageFailure(
      `there is no action ${quoted(verb)}: expected vivarium ${noun} NAME ${verbs}`,
    )
  }
  const { positionals = [] } = action
  const expected = `expected vivarium ${noun} NAME ${[verb, ...positionals].join(' ')}`
  if (found.length !== positionals.length)
    throw usageFailure(
      `too ${found.length < positionals.length ? 'few' : 'many'} arguments, ${expected} (try vivarium ${noun} --help)`,
    )
  const wrong = found.find(
    (word, at) => positionals[at]?.includes('|') && !positionals[at].split('|').includes(word),
  )
  if (wrong !== undefined) throw usageFailure(`${expected}, not ${quoted(wrong)}`)
  return action
}

/**
 * Prints one row for each resource. A resource that cannot be read gets its error code, so that it
 * does not hide the others.
 */
async function listAll(
  resourceType: ResourceType,
  all: readonly Resource[],
  output: Output,
): Promise<void> {
  const rows: OutputRecord[] = []
  for (const resource of all) {
    const summaryFields = await resourceType.summary(resource).catch((error: unknown) => {
      const { code } = failureOf(error)
      if (code !== 'NO_AUTH' && code !== 'BAD_DATA') throw error
      return { unreadable: code }
    })
    rows.push({ name: resource.name, ...summaryFields })
    output.progress('reading', rows.length, all.length)
  }
  printRows(output, rows)
}

/** Returns the znodes of the adapters that were given a name instead of a path. */
async function adaptersOf({ hasAdapters }: ResourceType, session: Coordinator): Promise<string[]> {
  return hasAdapters === true ? (await fetchChildren(session, ADAPTERS)).toSorted() : []
}

async function isReadAdapter({ readsAdapter }: ResourceType, adapter: Resource): Promise<boolean> {
  const reading = readsAdapter?.(adapter.session, adapter.path)
  return (await reading?.catch(ignoring('read an adapter', 'NO_AUTH', 'BAD_DATA'))) === true
}

function adapterText(children: readonly string[]): string {
  const paths = listed(children.map((child) => `${ADAPTERS}/${child}`))
  return `this command does not read the data of adapters, which is in ${paths}`
}

function listed(texts: readonly string[]): string {
  const rest = texts.length > NAMES_MAX ? [`and ${texts.length - NAMES_MAX} more`] : []
  return [...texts.slice(0, NAMES_MAX), ...rest].join(', ')
}

function unknownName(
  { noun, missingHint }: ResourceType,
  name: string,
  all: readonly Resource[],
  mayCreate: boolean,
): Failure {
  const names = listed(all.map((each) => quoted(each.name)))
  const others = all.length === 0 ? '' : `, only for ${names}`
  const advice = mayCreate ? '. If the name is right, add --create' : ''
  return notFound(
    `nothing is stored for the ${noun} ${quoted(name)}${others}. ${missingHint}${advice}`,
  )
}

function nameIn(child: string): string {
  try {
    return decodeName(child)
  } catch (error) {
    // The znode's name is the hash of a very long name, or the znode was not created through
    // `open`.
    ignore(error, 'decode a name', 'BAD_ARGUMENTS')
    return child
  }
}
