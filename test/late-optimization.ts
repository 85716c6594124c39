/**
 * AVA loads this file before each test file (ava.config.js). Node 20 spends a fifth of a short
 * test's processor time on optimizing code that is hardly used again. Later versions lack the flag.
 */
import { setFlagsFromString } from 'node:v8'

if (process.versions.node.startsWith('20.')) setFlagsFromString('--interrupt-budget=700000')
