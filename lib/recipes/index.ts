/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/recipes`: recipes built on sessions. */
export { Lock } from './lock.js'
export { SimpleLock } from './simple-lock.js'
export { ReadWriteLock } from './read-write-lock.js'
export type { WriteHandle } from './read-write-lock.js'
export { Locks } from './locks.js'
export type { GrantedLock, LockInfo, LocksSnapshot } from './locks.js'
export type { LockMode, LockRequestOptions } from './locks-request.js'
export { Semaphore } from './semaphore.js'
export type { AcquireOptions, Lockable, LockHandle } from './lock-handle.js'
export { LeaderElection } from './leader-election.js'
export type { CampaignOptions, Leader, Leadership, ObserveOptions } from './leader-election.js'
export { schedule } from './schedule.js'
export type { MissedRuns, ScheduledJob, ScheduledRun, ScheduleOptions } from './schedule.js'
export { shards } from './shards.js'
export type { ShardJob, ShardRun, ShardsOptions } from './shards.js'
export { singleton } from './singleton.js'
export type { SingletonJob, SingletonOptions, SingletonRun } from './singleton.js'
export { Barrier } from './barrier.js'
export type { BarrierCloseOptions } from './barrier.js'
export { Cache } from './cache.js'
export type { CacheChange, CacheEntry, CacheEvents, CacheOptions } from './cache.js'
export { Config } from './config.js'
export type { ConfigEvents, ConfigOptions, SetOptions, Validate } from './config.js'
export { ConfigSet } from './config-set.js'
export type { ConfigSetEvents, ConfigSetOptions } from './config-set.js'
export type { ConfigValues } from './config-copy.js'
export { Counter } from './counter.js'
export { DoubleBarrier } from './double-barrier.js'
export type { DoubleBarrierOptions } from './double-barrier.js'
export { GroupMembership } from './group-membership.js'
export type { GroupEvents, GroupOptions, JoinGroupOptions, Member } from './group-membership.js'
export type { Membership } from './membership.js'
export { PersistentEphemeral } from './persistent-ephemeral.js'
export type {
  PersistentEphemeralEvents,
  PersistentEphemeralOptions,
} from './persistent-ephemeral.js'
export { Queue } from './queue.js'
export type { ConsumeOptions, PutOptions, QueueOptions } from './queue.js'
export type { Consumer } from './queue-consumption.js'
export type { DeadLetter } from './dead-letter.js'
export type { QueueItem, RequeueOptions } from './queue-item.js'
export { RateLimiter } from './rate-limiter.js'
export type { RateLimiterOptions } from './rate-limiter.js'
export type { Consumption } from './key-points.js'
export { Store } from './store.js'
export type {
  StoreChange,
  StoreDeleteOptions,
  StoreEntry,
  StoreEvents,
  StoreOptions,
  StoreSetOptions,
  StoreWriteOptions,
} from './store.js'
export { Rendezvous } from './rendezvous.js'
export type { Meeting, Offer, OfferOptions } from './rendezvous.js'
export { Topic } from './topic.js'
export type { SubscribeOptions, Subscription } from './topic-subscription.js'
