/**
 * `npm run docs [-- api|build|check]`. The tools have their own package.json in .build/site/, and
 * only this command installs them.
 */
import { join } from 'node:path'
import { BUILD, NPM, installTools, root, runNode } from './shared.js'
import { problemsOf } from './site/check-html.js'
import { serve } from './site/serve.js'
import { HTML, writeSources } from './site/sources.js'

const USAGE = `npm run docs            builds the site, and serves it on 127.0.0.1 (the variable PORT, or 4173)
npm run docs -- api     generates docs/api/ from the declarations and the help texts
npm run docs -- build   builds the site into .build/site/dist/html/
npm run docs -- check   fails if docs/api/ is outdated, or if the site has a broken link or loads from another host`

const tools = join(root, '.build/site')

function loadApiReference() {
  runNode(BUILD, root)
  return import('./site/api-reference.js')
}

function build() {
  writeSources()
  runNode([join(tools, 'node_modules/vitepress/bin/vitepress.js'), 'build'], tools)
}

function report(problems) {
  for (const problem of problems) console.error(problem)
  if (problems.length > 0) process.exitCode = 1
}

const COMMANDS = {
  async serve() {
    build()
    console.log(
      `The manual is at ${await serve(HTML, Number(process.env.PORT ?? 4173))} until Ctrl-C.`,
    )
  },
  async api() {
    await (await loadApiReference()).writeApiReference()
  },
  build,
  async check() {
    const outdated = await (await loadApiReference()).outdatedPages()
    report(outdated.map((page) => `docs/api/${page} is outdated: run \`npm run docs -- api\``))
    build()
    report(problemsOf(HTML))
  },
}

const [command = 'serve', ...rest] = process.argv.slice(2)
if (!Object.hasOwn(COMMANDS, command) || rest.length > 0 || NPM === undefined) {
  console.error(USAGE)
  process.exit(2)
}
installTools(tools)
await COMMANDS[command]()
