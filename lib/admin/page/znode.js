/**
 * The console's view of the tree: one znode with its data, stat and ACL, and its children page by
 * page.
 */
import { actionButton } from './actions.js'
import { read } from './api.js'
import { address, element, empty, sessionLink, table, znodeLink } from './elements.js'
import { partName, partNote } from './queue-parts.js'
import { count, duration, plural, since, size, when } from './words.js'
import { dataPanel } from './znode-data.js'
import { askToCreate, askToDelete, askToSet } from './znode-dialogs.js'

/** @import { Znode } from '../console/page-types.js' */
/** @import { Child } from './elements.js' */
/** @import { Change, Fragment, Refresh } from './main.js' */

/** @typedef {Awaited<ReturnType<typeof load>>} Report */

const PERMISSIONS = ['read', 'write', 'create', 'delete', 'admin']

export const znodes = {
  title: 'Znodes',

  /**
   * @param {Fragment} parameters
   * @param {Change} change
   */
  controls({ path = '/', filter = '' }, change) {
    const input = element('input', {
      type: 'search',
      value: filter,
      placeholder: 'Filter children',
      'aria-label': 'Filter children by a part of their name',
      spellcheck: 'false',
      oninput: () => change({ path, filter: input.value }),
    })
    return [breadcrumb(path), input]
  },

  load,

  /**
   * @param {Report} report
   * @param {Refresh} refresh
   */
  show(report, refresh) {
    return element(
      'div',
      { class: 'columns' },
      element('section', { class: 'panel', 'aria-label': 'Children' }, children(report)),
      element(
        'div',
        { class: 'stack' },
        partNote(report),
        report.canWrite ? actions(report, refresh) : undefined,
        element('section', { class: 'panel' }, dataPanel(report, refresh)),
        element('section', { class: 'panel' }, element('h2', {}, 'Stat'), statList(report)),
        element('section', { class: 'panel' }, element('h2', {}, 'Access'), aclList(report.acl)),
      ),
    )
  },
}

/** @param {Fragment} parameters */
async function load({ path = '/', filter, after }) {
  const report = await read('api/znode', { path, filter, after })
  return { ...report, filter, after }
}

/** @param {string} path */
function breadcrumb(path) {
  const names = path === '/' ? [] : path.slice(1).split('/')
  const links = names.map((name, index) => [
    element('span', { 'aria-hidden': 'true' }, '/'),
    znodeLink(`/${names.slice(0, index + 1).join('/')}`, name),
  ])
  return element(
    'nav',
    { class: 'breadcrumb', 'aria-label': 'Path' },
    znodeLink('/', 'root'),
    links,
  )
}

/** @param {Report} report */
function children({ path, stat, children: shown, matching, next, filter, after }) {
  const of = filter ? `${count(matching)} of ${count(stat.numChildren)}` : count(stat.numChildren)
  const heading = element(
    'div',
    { class: 'row' },
    element('h2', {}, 'Children'),
    element('span', { class: 'quiet' }, of),
  )
  if (stat.numChildren === 0) return [heading, empty('This znode has no children.')]
  if (shown.length === 0) return [heading, empty('No child has this in its name.')]
  const prefix = path === '/' ? '/' : `${path}/`
  const items = shown.map((child) =>
    element(
      'li',
      {},
      znodeLink(prefix + child.name, child.name),
      element('span', {}, about(child)),
    ),
  )
  /** @type {(text: string, to: string | undefined) => Child} */
  const page = (text, to) =>
    element(
      'a',
      { class: 'button', 'data-key': text, href: address('znodes', { path, filter, after: to }) },
      text,
    )
  const pages = element(
    'p',
    { class: 'buttons' },
    after === undefined ? undefined : page('First page', undefined),
    next === undefined ? undefined : page('Next page', next),
  )
  return [heading, element('ul', { class: 'list', 'data-arrows': '' }, items), pages]
}

/** @param {Znode['children'][number]} child */
function about({ bytes, children: below, session, queuePart }) {
  const parts = [
    queuePart && partName(queuePart),
    below > 0 ? plural(below, 'child', 'children') : undefined,
    bytes > 0 ? size(bytes) : undefined,
    session === 0 ? undefined : 'ephemeral',
  ]
  return parts.filter((part) => part !== undefined).join(' · ')
}

/**
 * @param {Znode} report
 * @param {Refresh} refresh
 */
function actions(report, refresh) {
  const { path } = report
  /** @type {(text: string, act: () => Promise<unknown>, kind?: string) => Child} */
  const button = (text, act, kind) => actionButton(text, path, act, refresh, kind)
  return element(
    'div',
    { class: 'buttons' },
    button('New child', async () => {
      const made = await askToCreate(path)
      if (made !== undefined) location.hash = address('znodes', { path: made })
    }),
    button('Change data', () => askToSet(path)),
    path !== '/' &&
      button(
        'Delete',
        async () => {
          const parent = path.slice(0, path.lastIndexOf('/'))
          if (await askToDelete(report)) location.hash = address('znodes', { path: parent || '/' })
        },
        'danger',
      ),
  )
}

/** @param {Znode} znode */
function statList({ stat, ttl, isContainer }) {
  const entries = [
    ['Created', ago(stat.ctime)],
    ['Changed', ago(stat.mtime)],
    ...lifeOf(stat, ttl, isContainer),
    ['Version', count(stat.version)],
    ['Version of children', count(stat.cversion)],
    ['Version of access', count(stat.aversion)],
    ['czxid', String(stat.czxid)],
    ['mzxid', String(stat.mzxid)],
    ['pzxid', String(stat.pzxid)],
  ]
  const rows = entries.map(([name, value]) => [element('dt', {}, name), element('dd', {}, value)])
  return element('dl', {}, rows)
}

/**
 * Returns the rows that say when the znode is deleted.
 *
 * @param {Znode['stat']} stat
 * @param {Znode['ttl']} ttl
 * @param {Znode['isContainer']} isContainer
 */
function lifeOf({ ephemeralOwner, mtime, numChildren }, ttl, isContainer) {
  if (ephemeralOwner !== 0) return [['Ends', ['with session ', sessionLink(ephemeralOwner)]]]
  if (isContainer) return [['Ends', 'when its last child is gone (container)']]
  if (ttl === undefined) return [['Ends', 'only when it is deleted']]
  const end =
    numChildren > 0 ? 'not while it has children' : [when(mtime + ttl), ', unless it is set again']
  return [
    ['Time to live', `${duration(ttl)} (${count(ttl)} ms)`],
    ['Ends', end],
  ]
}

/**
 * Shows how long ago a ctime or mtime was. The initial znodes of an ensemble have the time 0.
 *
 * @param {number} at
 */
function ago(at) {
  return at === 0 ? 'with the ensemble' : [since(at), ' ago']
}

/** @param {Znode['acl']} acl */
function aclList(acl) {
  if (acl === undefined) return empty('The ACL can be read only while there is a leader.')
  const rows = acl.map(({ perms, scheme, id }) => {
    const names = PERMISSIONS.filter((_, bit) => perms & (1 << bit)).join(', ')
    return [element('span', { class: 'path' }, `${scheme}:${id}`), names || 'nothing']
  })
  return table('Access', ['Who', 'May'], rows)
}
