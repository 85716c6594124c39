import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'

/** The text of a program that counts as ready, as if it had connected as a client. */
export const CONNECTED: string = `
  globalThis[Symbol.for('vivarium.supervision')].hello([${PROTOCOL_RANGE.join()}]);
  require('node:diagnostics_channel').channel('vivarium:client').publish({
    session: {
      state: 'connected',
      jobs: { all: { permanentNames: [], busyNames: [], idle() {}, announceShutdown() {}, close() {} } },
      close() {},
    },
    data: { place: 'a:2181' },
  });`
