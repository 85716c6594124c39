/** The environment in which npm can reach its registry: with the extra certificates that ava.config.js has set aside. */
export const NPM_ENV: NodeJS.ProcessEnv = {
  ...process.env,
  NODE_EXTRA_CA_CERTS: process.env['VIVARIUM_TEST_CA_CERTS'],
}
