/** `npm run declarations`: writes the report of the public declarations again. */
import { writeFileSync } from 'node:fs'
import { rootPath } from '../../support.js'
import { REPORT, reportOf } from './report.js'

writeFileSync(REPORT, reportOf(rootPath()))
