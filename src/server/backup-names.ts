/**
 * Formats and parses the file names of automatic backups. A name has the UTC time and, except in
 * earlier versions, the id of the database.
 *
 *   cronosdb-2026-01-31T03-00-00Z-5f0c2a9e41d7.backup        plus .part until it is complete
 */

export interface BackupFile {
  readonly name: string;
  /** The time of the backup, in Unix milliseconds. */
  readonly time: number;
  /** The id of the database, or undefined if an earlier version made the backup. */
  readonly databaseId: string | undefined;
  readonly isPart: boolean;
}

const pattern = /^cronosdb-(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d)Z(?:-(\w+))?\.backup(\.part)?$/;

export function formatBackupFileName(time: number, databaseId: string): string {
  const shown = new Date(time).toISOString().slice(0, 19).replaceAll(":", "-");
  return `cronosdb-${shown}Z-${databaseId}.backup`;
}

/** Returns the backups among the given file names, oldest first. */
export function parseBackupFileNames(names: readonly string[]): BackupFile[] {
  const files = names.flatMap((name) => {
    const [, hour, minute, second, databaseId, part] = pattern.exec(name) ?? [];
    const time = hour === undefined ? Number.NaN : Date.parse(`${hour}:${minute}:${second}Z`);
    return Number.isNaN(time) ? [] : [{ name, time, databaseId, isPart: part !== undefined }];
  });
  return files.sort((a, b) => a.time - b.time);
}
