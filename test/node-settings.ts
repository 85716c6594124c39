/** Settings of a test's process. AVA loads this file before each test file (ava.config.js). */
import { setFlagsFromString } from 'node:v8'

// Node 20 spends a fifth of a short test on optimizing code that is hardly used again. Later
// versions lack the flag.
if (process.versions.node.startsWith('20.')) setFlagsFromString('--interrupt-budget=700000')

// Source maps slow down each import and each stack trace, also in the processes that a test forks.
if (!process.env['VIVARIUM_TEST_SOURCE_MAPS']) {
  process.setSourceMapsEnabled(false)
  process.execArgv = process.execArgv.filter((flag) => flag !== '--enable-source-maps')
}

// A replica that a test has made fail would end the process with code 1.
for (const event of ['beforeExit', 'exit']) process.once(event, () => (process.exitCode ??= 0))
