/** `joinWith` of the published files, which load in far less time than the single modules. */
import type { joinWith as original } from '../../lib/app/join/join.js'

const file = new URL('../../module/session.js', import.meta.url)
const published = (await import(file.href)) as Record<string, typeof original>
// The build appends a number to each name (.build/modules.js).
const found = Object.entries(published).find(([name]) => name.startsWith('joinWith_'))
if (found === undefined) throw new Error(`${file.href} exports no joinWith`)

export const joinWith: typeof original = found[1]
