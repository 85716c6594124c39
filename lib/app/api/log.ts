/** Offers the debug log to the layers that may not import the shell. */
export { Log, errorName } from '../../shell/logging/log.js'
