/** Runs TypeDoc on the published declarations. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Application, Converter, ReflectionKind, TSConfigReader } from 'typedoc'
import { publicEntries, root, slashed } from '../shared.js'
import { filesIn } from './markdown.js'

const declarationsOf = (entry) => slashed(join(root, 'dist/module', entry.replace(/js$/, 'd.ts')))
const nameOf = (entry) => `vivarium/${entry}`.replace(/(\/index)?\.js$/, '')
const plugin = (name) => fileURLToPath(import.meta.resolve(name))

const OPTIONS = {
  entryPoints: publicEntries.map(declarationsOf),
  tsconfig: join(root, '.build/site/tsconfig.json'),
  plugin: [plugin('typedoc-plugin-markdown'), plugin('typedoc-plugin-missing-exports')],
  name: 'API reference',
  readme: 'none',
  logLevel: 'Error',
  // The build has checked the declarations already.
  skipErrorChecking: true,
  disableSources: true,
  excludePrivate: true,
  excludeProtected: true,
  excludeExternals: true,
  externalPattern: ['**/node_modules/**'],
  placeInternalsInOwningModule: true,
  sort: ['source-order'],
  sortEntryPoints: false,
  groupOrder: [
    'Functions',
    'Classes',
    'Constructors',
    'Variables',
    'Properties',
    'Accessors',
    'Methods',
    '*',
  ],
  hidePageHeader: true,
  hideBreadcrumbs: true,
  useCodeBlocks: true,
  expandObjects: true,
  expandParameters: true,
  parametersFormat: 'table',
  pageTitleTemplates: { member: '{rawName}' },
}

/**
 * Returns the text of each page by its path, and the entry points, each with the names that it
 * exports.
 */
export async function runTypeDoc() {
  const app = await Application.bootstrapWithPlugins(OPTIONS, [new TSConfigReader()])
  const exported = new Map()
  // The high priority runs this before the plugin adds the types that are not exported.
  app.converter.on(
    Converter.EVENT_RESOLVE_BEGIN,
    ({ project }) => {
      for (const [index, module] of project.children.entries()) {
        module.name = nameOf(publicEntries[index])
        exported.set(module, [...module.children])
      }
    },
    1e10,
  )
  const project = await app.convert()
  if (project === undefined) throw new Error('TypeDoc could not read the declarations.')

  const out = mkdtempSync(join(tmpdir(), 'vivarium-api-'))
  try {
    await app.outputs.writeOutput({ name: 'markdown', path: out }, project)
    if (app.logger.hasErrors()) throw new Error('TypeDoc has reported errors.')
    const pages = new Map(filesIn(out).map((file) => [file, readFileSync(join(out, file), 'utf8')]))
    const entries = Array.from(exported, ([module, members]) => ({
      name: module.name,
      page: `${module.name}/README.md`,
      members: members.map((member) => {
        const target = member.tryGetTargetReflectionDeep?.() ?? member
        const group = ReflectionKind.pluralString(target.kind)
        const folder = group.toLowerCase().replace(' ', '-')
        return {
          name: member.name,
          group,
          page: `${target.parent.name}/${folder}/${target.name}.md`,
        }
      }),
    }))
    return { pages, entries }
  } finally {
    rmSync(out, { recursive: true })
  }
}
