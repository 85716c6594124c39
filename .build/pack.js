/**
 * Hides the script `prepare` while npm packs, and restores it afterwards. Only a checkout and an
 * installation from git need it, but npm would ask each user of the tarball to approve it.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './shared.js'

const manifest = join(root, 'package.json')
const names = ['"prepare":', '"prepare-checkout":']
const [before, after] = process.argv[2] === 'restore' ? names.toReversed() : names
writeFileSync(manifest, readFileSync(manifest, 'utf8').replace(before, after))
