/**
 * Parses Java's property files (`java.util.Properties.load`). ZooKeeper's configuration has this
 * syntax.
 *
 * The file is read as UTF-8 and not as Latin-1. Most such files are ASCII; other characters usually
 * occur only in names of directories.
 */
import { createRequire } from 'node:module'
import type * as Parser from 'properties-file/parser'
import { reasonOf } from '../../core/base/kind.js'
import { usageFailure } from '../failure.js'

/** A drive and a single backslash, as in `C:\zookeeper\temp`. Java drops the backslashes. */
const UNESCAPED_PATH = /^[a-z]\\?:\\(?!\\)/i
const BACKSLASH_ADVICE = 'A backslash begins an escape, so write a path with / or \\\\'

export interface Property {
  readonly key: string
  readonly value: string
  /** The number of the line, from 1 on. For a property over several lines it is the first one. */
  readonly line: number
}

/**
 * Returns all properties in the order of the file. A repeated key occurs several times.
 *
 * @throws Failure for a malformed `\uXXXX`, and for a Windows path with single backslashes.
 */
export function parseProperties(text: string): Property[] {
  return nodesOf(text).map(({ key, value, escapedValue, startingLineNumber: line }) => {
    if (!UNESCAPED_PATH.test(escapedValue)) return { key, value, line }
    throw usageFailure(`line ${line} has a path with single backslashes. ${BACKSLASH_ADVICE}`)
  })
}

function nodesOf(text: string): Parser.PropertyNode[] {
  const { Properties } = createRequire(import.meta.url)('properties-file/parser') as typeof Parser
  try {
    return new Properties(text).getProperties()
  } catch (error) {
    throw usageFailure(`${reasonOf(error)}. ${BACKSLASH_ADVICE}`)
  }
}
