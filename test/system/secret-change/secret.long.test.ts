/** A change of the secret over TCP. */
import { join } from 'node:path'
import { testSecretChange } from './secret.js'

testSecretChange('instances without volumes', (n, root, port) => {
  const listed = [0, 1, 2].map((each) => `127.0.0.1:${port + Math.max(n - 3, 0) + each}`)
  return { dir: join(root, `${n}`), listen: `127.0.0.1:${port + n}`, discover: listed }
})

testSecretChange('listed members with further workers', (n, root, port) => {
  const id = (n % 3) + 1
  const peers = Object.fromEntries(
    [1, 2, 3].map((each) => [each, `tcp://127.0.0.1:${port + each}`]),
  )
  return { dir: join(root, `${id}`), id, listen: peers[id], peers }
})
