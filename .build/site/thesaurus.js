/**
 * The vocabulary of the search. Each line of a list is a group of words with one meaning, and the
 * manual's own word comes first. Inflections need no entry, because all words are stemmed.
 */

const groups = (text) =>
  text
    .trim()
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map((line) => line.trim().split(', '))

/**
 * Spellings, abbreviations and compounds. The search does not tell them from the first word of
 * their line.
 */
export const SPELLINGS = groups(`
  maximum, max
  minimum, min
  configuration, config, conf
  authentication, auth
  environment, env
  deduplicate, dedupe, dedup, de duplicate
  kubernetes, k8s
  database, db
  directory, dir, folder
  application, app
  production, prod
  zookeeper, zk
  behaviour, behavior
  licence, license
  serialize, serialise
  retry, retried
  lose, lost, loss
  run, ran
  hold, held
  write, written, wrote
  child, children
  freeze, frozen
  expire, expiry
  recover, recovery
  deliver, delivery
  fail, failure
  priority, prioritize, prioritise
  reentrant, reentrancy, re entrant
  several, multiple

  datacenter, data center, data centre, datacentre
  logout, log out, sign out, signout, log off
  login, log in, sign in, signin
  timeout, time out
  timezone, time zone
  shutdown, shut down
  startup, start up
  backup, back up
  backoff, back off
  failover, fail over
  rollback, roll back
  cleanup, clean up
  setup, set up
  standalone, stand alone
  websocket, web socket
  filesystem, file system
  hostname, host name
  pubsub, pub sub, publish subscribe
  nestjs, nest js
  nextjs, next js
  nodejs, node js
`)

/**
 * Words that the search tells apart, although each also finds the others: synonyms, and the names
 * that products have for a concept.
 */
export const SYNONYMS = groups(`
  serverless, lambda, vercel, netlify, faas, cloudflare
  datacenter, region, dc, wan, geo, az, geographic
  kubernetes, helm, eks, gke, aks, openshift
  docker, podman
  language, golang, rust, php, ruby, dotnet
  embed, inprocess
  standalone, dedicated, sidecar
  machine, host, vm
  instance, pod, dyno
  ensemble, cluster
  leader, master
  quorum, majority
  observer, learner, nonvoting
  firewall, iptables, ufw
  proxy, nginx, haproxy, traefik, ingress
  upgrade, bump
  restart, reboot
  shutdown, sigterm, sigint, terminate
  startup, boot
  crash, die, dies, kill, sigkill
  outage, unreachable, unavailable, downtime
  reconnect, disconnect

  delete, remove, del, erase, rmr, deleteall
  empty, clear, purge, flush, wipe, obliterate, truncate
  cancel, abort, interrupt
  pause, suspend
  resume, unpause
  list, enumerate, iterate
  change, modify, edit, alter
  watch, notify, notification
  renew, extend, prolong, refresh
  release, unlock
  validate, zod, joi, valibot

  job, task
  put, enqueue
  worker, consumer, processor
  retry, attempt, redeliver
  stall, stuck, hang, hung
  delay, postpone, defer, snooze
  cron, crontab, cronjob, recurring, periodic, repeatable, agenda
  timezone, tz, utc
  daylight, dst
  priority, urgent
  concurrency, parallel, simultaneous
  deduplicate, duplicate, twice
  bulk, batch
  dead, dlq
  complete, finish
  result, returnvalue
  flow, workflow, dag, chain
  order, fifo, sequence
  tenant, customer, multitenant
  throttle, bottleneck

  lock, mutex, redlock
  expire, ttl, setex, pexpire
  evict, lru, lfu, maxmemory
  stampede, dogpile, singleflight
  counter, increment, incr, incrby, decr, decrby, hincrby
  hash, hset, hget, hgetall, hmset, hdel
  blpop, brpop, lpush, rpush, lpop, rpop, lrange, brpoplpush
  zadd, zrange, zrangebyscore, zset, zincrby
  sadd, smembers, sismember
  xreadgroup, xadd, xread, xack
  lua, eval, evalsha
  flushdb, flushall
  pubsub, broadcast, fanout
  pattern, wildcard, glob, regex
  settings, configuration
  flag, toggle
  persistence, durability, aof, rdb, bgsave, appendonly
  backup, dump
  corrupt, damage
  memory, ram, heap, oom, rss
  large, big, huge
  value, payload
  maximum, largest, biggest

  tls, ssl, mtls, encrypt
  authentication, password, requirepass, credential
  acl, permission, authorization, rbac
  dashboard, console, gui, ui, bullboard, arena, taskforce, zoonavigator, redisinsight
  metrics, prometheus, grafana, datadog, statsd, jmx
  opentelemetry, otel, jaeger, apm
  health, healthcheck, healthz
  logger, pino, winston, log4j, logback
  debug, verbose, loglevel
  throughput, qps, tps, rps, ops
  performance, speed, fast
  mock, stub, fake
`)

/**
 * Words that say little about the topic of a question, although they are not always meaningless.
 */
export const WEAK_WORDS = `
  work use get open run make set take give go put keep see find know let try happen handle support create call check show tell mean look
  all each every other another same new only just still also not no out up after before between across without per vs versus like
  best good right correct proper really actually automatically example vivarium nodejs
`.match(/\S+/g)
