/** Offers the loading of code to the layers that may not import the shell. */
export { checkDescriptors, lazyModule } from '../../shell/platform/loading.js'
