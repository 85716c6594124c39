/**
 * A socket.io server that plays the rounds which a client of `/control` sends. It joins the given
 * directory, or connects to the given gateway. It prints its URL, and as a replica the address of
 * its own gateway.
 */
import { join } from 'vivarium'
import { createAdapter } from 'vivarium/adapters/socket.io'
import { connect } from 'vivarium/client'
import { serve } from 'vivarium/gateway'
import { play, prepare } from './socket-script.js'
import type { Round } from './socket-script.js'
import { counts, listen } from './socket-support.js'

const [kind, place = ''] = process.argv.slice(2)
const options = { resume: true, sessionTimeout: 60_000 }
const replica = kind === 'join' ? await join({ dir: place, ...options }) : undefined
const gateway = replica && (await serve(replica.replica, { port: 0 }))
const { io, url } = await listen({
  adapter: createAdapter(replica ?? connect(place, options), '/chat'),
})
prepare(io)
io.of('/control').on('connection', (socket) => {
  socket.on('count', (servers: number, answer: () => void) => void counts(io, servers).then(answer))
  socket.on('play', (round: Round, answer: (results: unknown) => void) => {
    void play(io, round, false).then(answer)
  })
})
console.log(url)
console.log(`127.0.0.1:${gateway?.port}`)
console.log('ready')
