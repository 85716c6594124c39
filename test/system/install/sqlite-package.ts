/** The name under which the better-sqlite3 of this Node is installed. */
export const SQLITE_PACKAGE: string =
  Number(process.versions['napi']) < 10 ? 'better-sqlite3' : 'better-sqlite3-13'
