/** A change of the secret in a shared directory. */
import { join } from 'node:path'
import { testSecretChange } from './secret.js'

testSecretChange('the workers of a directory', (_, root) => ({ dir: join(root, 'data'), size: 3 }))
