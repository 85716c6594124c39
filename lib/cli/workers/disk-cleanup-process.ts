/** The program that disk-cleanup.ts starts. */
import { removeSpareDatabases } from '../../app/tools/spare-databases.js'

const [dir = '', since] = process.argv.slice(2)
void removeSpareDatabases(dir, Number(since))
