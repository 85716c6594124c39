/** AVA's configuration. `npm test` and `npm run quick` choose their files in .build/test.js. */

// Node parses these certificates at each start, which can double the cost of a small process. Only
// npm needs them (test/npm.ts).
if (process.env.NODE_EXTRA_CA_CERTS)
  process.env.VIVARIUM_TEST_CA_CERTS = process.env.NODE_EXTRA_CA_CERTS
delete process.env.NODE_EXTRA_CA_CERTS

const rankOf = (file) =>
  /(recipes|open|replica|cli).together|golden|contracts.(cost|size)|releases.stored/.test(file)
    ? 0
    : 1

export default {
  files: ['dist/test/**/*.test.js'],
  require: ['./dist/test/guard.js', './dist/test/node-settings.js'],
  // The longest files start first, so that no core is idle at the end.
  sortTestFiles: (left, right) => rankOf(left) - rankOf(right) || left.localeCompare(right),
  workerThreads: false,
  concurrency: 4,
  // This must exceed every `t.timeout`. AVA drops an idle timeout that expires within one of those,
  // and then waits for a hanging test forever.
  timeout: '16m',
}
