/**
 * The lint rule that lets imports go only downwards. docs/internals/architecture.md says what each
 * folder does.
 *
 * A folder may import the folders below it in `LAYERS`, and the packages that it names. Its
 * subfolders belong to it. `only` narrows the folders further, and `onlyTypes` names folders of
 * which it must not load any code. `never` names files that it must not import.
 */
import { dirname, posix, relative, resolve, sep } from 'node:path'

const COMMON = ['core/protocol', 'core/base']
/** What a recipe may know: the API of a session, but no replica. */
const API = ['app/session', 'app/api', ...COMMON]
/** An application that only imports the package loads no replica. */
const REPLICA = ['core/replica', 'core/zab']
/** A user may lack these packages. */
const PEERS = ['express-session', 'socket.io', 'socket.io-adapter']
/** Recipes work with every kind of session, so they know none but `Coordinator`. */
const REPLICA_SESSION = ['app/session/session.js']
const OWN_FILE = 'shell/thread/own-file.js'
const LOADING = 'shell/platform/loading.js'
const NODE = 'node:*'

export const LAYERS = {
  cli: {
    packages: [NODE, 'ms', 'properties-file/parser'],
    // It is loaded on first use.
    onlyTypes: ['properties-file/parser'],
    only: [
      'open',
      'admin',
      'cluster',
      'client',
      'gateway',
      'recipes',
      'app',
      OWN_FILE,
      'shell/platform',
      'shell/tls',
      'shell/jute',
      ...COMMON,
    ],
  },
  nestjs: { packages: [NODE], only: ['open', 'recipes', 'adapters', 'app/shutdown', ...API] },
  open: {
    packages: [NODE],
    only: ['client', 'recipes', 'app', 'shell/transport', ...COMMON],
  },
  adapters: {
    packages: [NODE, ...PEERS],
    onlyTypes: PEERS,
    only: ['recipes', ...API],
    never: REPLICA_SESSION,
  },
  admin: {
    packages: [NODE],
    only: ['recipes', 'app', OWN_FILE, 'shell/directory', 'shell/time', ...COMMON],
    onlyTypes: ['shell/directory'],
  },
  cluster: {
    packages: [NODE, 'dotenv'],
    // It is loaded on first use.
    onlyTypes: ['dotenv'],
    only: [
      'app',
      'shell/thread',
      'shell/directory',
      'shell/storage',
      'shell/transport',
      'shell/platform',
      'shell/memory',
      'shell/time',
      ...COMMON,
    ],
  },
  client: {
    packages: [NODE],
    only: [
      'shell/dns',
      'shell/tls',
      'shell/jute',
      'shell/memory',
      'shell/time',
      'core/tree',
      ...API,
    ],
  },
  gateway: {
    packages: [NODE],
    only: ['app', 'shell/tls', 'shell/jute', 'shell/time', ...COMMON],
  },
  recipes: { packages: ['croner', 'node:module'], only: API, never: REPLICA_SESSION },
  testing: { packages: [NODE] },

  'app/shutdown': { packages: [NODE], only: ['shell/time', ...API] },
  'app/join': { packages: [NODE], onlyTypes: REPLICA },
  'app/archive': { packages: [NODE] },
  'app/convert': { packages: [NODE, 'adler-32'] },
  'app/tools': { packages: [NODE] },
  'app/view': { packages: [NODE], onlyTypes: [...REPLICA, 'shell'] },
  'app/session': { packages: [NODE], onlyTypes: [...REPLICA, 'shell'] },
  'app/api': {
    packages: [NODE, 'devalue'],
    only: ['shell/wire', 'shell/time', 'shell/logging', LOADING, 'core/tree', ...COMMON],
  },

  'shell/thread': { packages: [NODE] },
  'shell/host': { packages: [NODE] },
  'shell/directory': { packages: [NODE], onlyTypes: REPLICA },
  'shell/storage': {
    packages: [NODE, 'better-sqlite3'],
    onlyTypes: [...REPLICA, 'core/tree'],
  },
  'shell/transport': {
    packages: [NODE, 'node-ipc'],
    onlyTypes: [...REPLICA, 'core/tree'],
  },
  'shell/platform': {
    packages: [NODE],
    only: ['shell/tls', 'shell/time', 'shell/logging', ...COMMON],
  },
  'shell/dns': { packages: [NODE], only: ['shell/time'] },
  'shell/tls': { packages: [NODE] },
  'shell/jute': { only: COMMON },
  // Decoders validate their input by the rules in `COMMON`, so that each rule exists only once.
  'shell/wire': {
    packages: ['node:buffer', 'msgpackr/pack'],
    onlyTypes: [...REPLICA, 'core/tree'],
  },
  'shell/memory': { packages: [NODE] },
  'shell/time': { packages: [NODE] },
  'shell/logging': { packages: [NODE, 'debug'], onlyTypes: ['debug'], only: COMMON },

  'core/replica': {},
  'core/zab': { only: COMMON },
  'core/tree': {},
  'core/protocol': {},
  'core/base': {},
}

const FOLDERS = Object.keys(LAYERS)

const isIn = (path, folders) => folders.some((folder) => `${path}/`.startsWith(`${folder}/`))
const folderOf = (path) => FOLDERS.find((folder) => isIn(path, [folder]))

/** @returns Why that file of `lib/` must not have that import; `undefined` if it may. */
function objectionTo(file, specifier, isType) {
  const own = folderOf(file)
  if (own === undefined) return `The folder of lib/${file} needs a place in .build/layers.js.`
  const { packages = [], only, onlyTypes = [], never = [] } = LAYERS[own]
  if (!specifier.startsWith('.')) {
    if (!isType && onlyTypes.includes(specifier))
      return `lib/${own} may import only types from ${specifier}.`
    if (packages.includes(specifier) || (packages.includes(NODE) && specifier.startsWith('node:')))
      return undefined
    const allowed =
      packages.length === 0
        ? 'no package, and no module of Node'
        : `only these packages: ${packages.join(', ')}`
    return `lib/${own} may import ${allowed}.`
  }
  const imported = posix.join(dirname(file), specifier)
  if (never.includes(imported)) return `lib/${own} must not import lib/${imported}.`
  const other = folderOf(imported)
  if (other === own) return undefined
  if (FOLDERS.indexOf(other) < FOLDERS.indexOf(own))
    return `lib/${own} may import only the folders below it in .build/layers.js.`
  if (only !== undefined && !isIn(imported, only))
    return `lib/${own} may import only from ${only.join(', ')}.`
  if (!isType && isIn(other, onlyTypes))
    return `lib/${own} may import only types from lib/${other}: use \`import type\`.`
  return undefined
}

const downwards = {
  create(context) {
    const file = relative(resolve('lib'), context.filename).replaceAll(sep, '/')
    const check = (node) => {
      const specifier = node.source?.value
      if (typeof specifier !== 'string') return
      const message = objectionTo(file, specifier, (node.importKind ?? node.exportKind) === 'type')
      if (message !== undefined) context.report({ node, message })
    }
    return {
      ImportDeclaration: check,
      ImportExpression: check,
      ExportAllDeclaration: check,
      ExportNamedDeclaration: check,
      'MemberExpression[object.name="process"][property.name="platform"]'(node) {
        if (!isIn(file, ['shell/platform']))
          context.report({ node, message: 'Only lib/shell/platform may ask for the platform.' })
      },
    }
  },
}

export default { meta: { name: 'layers' }, rules: { downwards } }
