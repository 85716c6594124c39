const TODAYS_LIBRARY: string = new URL('../../../lib/', import.meta.url).href

/**
 * Returns what a program imports to get an entry point of a build. For today's build that is the
 * published file, which loads much faster than the single modules.
 */
export function entryPointOf(library: string, name?: 'gateway'): string {
  if (library === TODAYS_LIBRARY) return name ? `vivarium/${name}` : 'vivarium'
  return name ? `${library}${name}/index.js` : `${library}index.js`
}
