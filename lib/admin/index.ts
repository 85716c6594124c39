/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/admin`: health, metrics and a console of a replica over HTTP. */
export type { Backup, BackupOptions } from '../app/tools/write-backup.js'
export type { CheckedBackup, Restored, RestoreOptions } from '../app/tools/restore.js'
export { admin } from './admin.js'
export type { AdminHandler, AdminOptions } from './admin.js'
export { backup, checkBackup, restore } from '../app/tools/backup.js'
