/**
 * `npm run undocumented -- [PREFIX …]`: prints what lacks a doc comment or an example, in the files
 * whose path begins so.
 */
import { rootPath } from '../../support.js'
import { undocumented } from './undocumented.js'

const prefixes = process.argv.length > 2 ? process.argv.slice(2) : ['lib/']
const wrong = prefixes.find((prefix) => !prefix.startsWith('lib/'))
if (wrong !== undefined) throw new Error(`expected a path that begins with lib/, found ${wrong}`)
const lines = undocumented(rootPath()).filter((line) =>
  prefixes.some((one) => line.startsWith(one)),
)
console.log([...lines, `${lines.length} missing`].join('\n'))
process.exitCode = lines.length === 0 ? 0 : 1
