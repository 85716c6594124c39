/** `vivarium export`: prints a subtree as JSON, one line for each znode. */
import { SCAFFOLD } from '../protocol/retention.js'
import { OPEN_ACL_TEXT, aclTexts } from './acl-text.js'
import { textOf } from './command.js'
import type { Given } from './command.js'
import { EXIT, Failure } from './failure.js'
import type { ExitCode } from './failure.js'
import type { Output } from './output.js'
import { unlessGone, walk } from './read-commands.js'
import type { TreeLine } from './tree-lines.js'
import { openReader } from './znode-reader.js'
import type { ZnodeReader } from './znode-reader.js'

/** The path of ZooKeeper's own znodes. They are not exported, because they cannot be created. */
const SYSTEM = '/zookeeper'

export async function exportTree(
  given: Given,
  [root = '/']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const reader = await openReader(given, output)
  let ephemerals = 0
  let isSilent = false
  try {
    for await (const { path, stat } of walk(reader, root)) {
      if (path === SYSTEM || path.startsWith(`${SYSTEM}/`)) continue
      if (stat !== undefined && stat.ephemeralOwner !== 0) {
        ephemerals += 1
        continue
      }
      const found = await unlessGone(lineOf(reader, path, relativeTo(root, path)))
      if (found === undefined) continue
      const { line, isComplete } = found
      isSilent ||= !isComplete
      output.result(line, () => `${JSON.stringify(line)}\n`)
    }
  } finally {
    await reader.close()
  }
  if (ephemerals > 0) output.note(`${ephemerals} ephemeral znodes are left out`)
  if (isSilent && textOf(given, 'dir') === undefined) {
    output.note(
      'a server does not tell which znodes are containers or have a time to live: --dir does',
    )
  }
  return EXIT.ok
}

async function lineOf(
  reader: ZnodeReader,
  path: string,
  shown: string,
): Promise<{ readonly line: TreeLine; readonly isComplete: boolean }> {
  const [{ data }, { acl, retention }] = await Promise.all([
    reader.data(path),
    reader.settings(path),
  ])
  if (acl.some(({ scheme, id }) => scheme === 'digest' && id.endsWith(':x'))) {
    const message = `the ACL of ${path} is hidden: add --auth with a user who may change it`
    throw new Failure(EXIT.refused, 'NO_AUTH', message)
  }
  const texts = aclTexts(acl)
  const isOpen = texts.length === 1 && texts[0] === OPEN_ACL_TEXT
  const line = {
    path: shown,
    ...dataFields(data),
    ...(isOpen ? {} : { acl: texts }),
    ...(retention === -1 ? { container: true } : {}),
    // A scaffold becomes a plain znode. An import resets its version, which shows that the application has written to it.
    ...(retention !== undefined && retention > 0 && retention !== SCAFFOLD
      ? { ttl: retention }
      : {}),
  }
  return { line, isComplete: retention !== undefined }
}

function dataFields(data: Uint8Array | undefined): Pick<TreeLine, 'data' | 'base64'> {
  if (data === undefined) return {}
  const bytes = Buffer.from(data)
  const text = bytes.toString('utf8')
  return Buffer.from(text).equals(bytes) ? { data: text } : { base64: bytes.toString('base64') }
}

function relativeTo(root: string, path: string): string {
  return root === '/' ? path : path.slice(root.length) || '/'
}
