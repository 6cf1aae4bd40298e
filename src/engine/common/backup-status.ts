/** The status of a continuous backup, for the library and the server. */

/** The state of the backups to `backupUrl`. Times are Unix ms. */
export interface ContinuousBackupStatus {
  readonly url: string;
  /** The age of the oldest write that is not in the store yet, or 0. */
  readonly unsentMs: number;
  /** When the newest generation began. It is absent until there is one. */
  readonly generationAt?: number;
  /** The number of failed attempts since the start. */
  readonly errors: number;
  /** Why the last attempt failed. */
  readonly failure?: string;
}
