/** The part of `npm run build` that writes `dist`. It checks no types. */
import { updateBundles, updateModules } from './output.js'

updateModules()
updateBundles()
