/**
 * The names of the backups that a server makes by itself, with the time (UTC) and the id of the
 * database. Earlier versions had no id in them.
 *
 *   cronosdb-2026-01-31T03-00-00Z-5f0c2a9e41d7.backup        and .part until it is complete
 */

export interface BackupFile {
  readonly name: string;
  /** Unix ms. */
  readonly time: number;
  /** Undefined: an earlier version made it. */
  readonly databaseId: string | undefined;
  readonly isPart: boolean;
}

const pattern = /^cronosdb-(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d)Z(?:-(\w+))?\.backup(\.part)?$/;

export function backupName(time: number, databaseId: string): string {
  const shown = new Date(time).toISOString().slice(0, 19).replaceAll(":", "-");
  return `cronosdb-${shown}Z-${databaseId}.backup`;
}

/** Those of the names that are of backups, oldest first. */
export function backupFiles(names: readonly string[]): BackupFile[] {
  const files = names.flatMap((name) => {
    const [, hour, minute, second, databaseId, part] = pattern.exec(name) ?? [];
    const time = hour === undefined ? Number.NaN : Date.parse(`${hour}:${minute}:${second}Z`);
    return Number.isNaN(time) ? [] : [{ name, time, databaseId, isPart: part !== undefined }];
  });
  return files.sort((a, b) => a.time - b.time);
}
