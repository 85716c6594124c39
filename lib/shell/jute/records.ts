/**
 * Records that are parts of requests and of replies: Stat, ACL, and the header of an operation in a
 * multi.
 */
import { JuteError } from './jute-error.js'
import type { Long } from './long.js'
import type { JuteReader } from './reader.js'
import type { JuteWriter } from './writer.js'

/**
 * A Stat as it is sent on the wire. The 64-bit fields are `Long`, because Apache ZooKeeper may use
 * all 64 bits.
 */
export interface WireStat {
  readonly czxid: Long
  readonly mzxid: Long
  readonly pzxid: Long
  /** ms since 1970. */
  readonly ctime: Long
  readonly mtime: Long
  readonly version: number
  readonly cversion: number
  readonly aversion: number
  /** 0 if the znode is not ephemeral. */
  readonly ephemeralOwner: Long
  readonly dataLength: number
  readonly numChildren: number
}

export interface WireAcl {
  readonly perms: number
  readonly scheme: string
  readonly id: string
}

/** One identity in the answer to whoAmI. */
export interface WireIdentity {
  readonly scheme: string
  readonly user: string
}

/**
 * The header before each operation or result of a multi. A header with `done` set ends the list.
 */
export interface MultiHeader {
  readonly type: number
  readonly done: boolean
  /**
   * −1 in a request. In a reply: 0 if a normal result follows this header, or the error code if an
   * error follows.
   */
  readonly err: number
}

/** The smallest size in bytes of an item in a list. */
const BYTES_MIN = { ustring: 4, acl: 12, identity: 8 } as const

const END: MultiHeader = { type: -1, done: true, err: -1 }

/** Reads the fields in the order of the protocol, in which `pzxid` is the last. */
export function readStat(reader: JuteReader): WireStat {
  const czxid = reader.long()
  const mzxid = reader.long()
  const ctime = reader.long()
  const mtime = reader.long()
  const version = reader.int()
  const cversion = reader.int()
  const aversion = reader.int()
  const ephemeralOwner = reader.long()
  const dataLength = reader.int()
  const numChildren = reader.int()
  const pzxid = reader.long()
  return {
    czxid,
    mzxid,
    pzxid,
    ctime,
    mtime,
    version,
    cversion,
    aversion,
    ephemeralOwner,
    dataLength,
    numChildren,
  }
}

export function writeStat(writer: JuteWriter, stat: WireStat): void {
  writer.long(stat.czxid)
  writer.long(stat.mzxid)
  writer.long(stat.ctime)
  writer.long(stat.mtime)
  writer.int(stat.version)
  // Our `cversion` has 53 bits. The protocol has 32, and wraps around as Apache ZooKeeper's does.
  writer.int(stat.cversion | 0)
  writer.int(stat.aversion)
  writer.long(stat.ephemeralOwner)
  writer.int(stat.dataLength)
  writer.int(stat.numChildren)
  writer.long(stat.pzxid)
}

/** Reads a null list as an empty one. Neither is a valid ACL of a znode. */
export function readAcl(reader: JuteReader): WireAcl[] {
  return reader.vector(BYTES_MIN.acl, readAclEntry)
}

export function writeAcl(writer: JuteWriter, acl: readonly WireAcl[]): void {
  writer.vector(acl, writeAclEntry)
}

export function readStrings(reader: JuteReader): string[] {
  return reader.vector(BYTES_MIN.ustring, readText)
}

export function writeStrings(writer: JuteWriter, strings: readonly string[]): void {
  writer.vector(strings, writeText)
}

export function readIdentities(reader: JuteReader): WireIdentity[] {
  return reader.vector(BYTES_MIN.identity, readIdentity)
}

export function writeIdentities(writer: JuteWriter, identities: readonly WireIdentity[]): void {
  writer.vector(identities, writeIdentity)
}

export function readMultiHeader(reader: JuteReader): MultiHeader {
  const type = reader.int()
  const done = reader.bool()
  const err = reader.int()
  if (done && type !== END.type)
    throw new JuteError('BAD_VALUE', `the end marker of a multi must have type -1, not ${type}`)
  return { type, done, err }
}

export function writeMultiHeader(writer: JuteWriter, type: number, err: number): void {
  writer.int(type)
  writer.bool(false)
  writer.int(err)
}

export function writeMultiEnd(writer: JuteWriter): void {
  writer.int(END.type)
  writer.bool(END.done)
  writer.int(END.err)
}

function readAclEntry(reader: JuteReader): WireAcl {
  const perms = reader.int()
  const scheme = reader.text()
  const id = reader.text()
  return { perms, scheme, id }
}

function writeAclEntry(writer: JuteWriter, entry: WireAcl): void {
  writer.int(entry.perms)
  writer.ustring(entry.scheme)
  writer.ustring(entry.id)
}

function readIdentity(reader: JuteReader): WireIdentity {
  const scheme = reader.text()
  const user = reader.text()
  return { scheme, user }
}

function writeIdentity(writer: JuteWriter, identity: WireIdentity): void {
  writer.ustring(identity.scheme)
  writer.ustring(identity.user)
}

function readText(reader: JuteReader): string {
  return reader.text()
}

function writeText(writer: JuteWriter, text: string): void {
  writer.ustring(text)
}
