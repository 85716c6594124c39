/**
 * Apache ZooKeeper with its default settings. The servers of the other tests have special ones, and
 * lose their data when they stop.
 */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { JAR, untilServing } from '../interop/apache-zookeeper.js'

export async function startDefaultZooKeeper(dir: string, port: number): Promise<ChildProcess> {
  const [settings, log] = [join(dir, 'zoo.cfg'), join(dir, 'log')]
  const lines = [`dataDir=${dir}`, `clientPort=${port}`, 'clientPortAddress=127.0.0.1']
  writeFileSync(settings, [...lines, 'tickTime=2000', 'admin.enableServer=false'].join('\n'))
  // zkServer.sh gives it this heap.
  const args = ['-Xmx1000m', '-cp', `${JAR}:/usr/share/java/slf4j-simple.jar`]
  const output = openSync(log, 'w')
  const server = spawn(
    'java',
    [...args, 'org.apache.zookeeper.server.ZooKeeperServerMain', settings],
    { stdio: ['ignore', output, output] },
  )
  await untilServing(server, port, log)
  return server
}
