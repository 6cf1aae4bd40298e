/**
 * The numbered databases of Redis. Database 0 of the namespace `shop` is `shop` itself, its *base*;
 * database 3 is the namespace `shop..db3`. No path in the tree has two dots in a row.
 *
 * Databases have no rows in the tree: their ids are computed from the id of the base. So selecting
 * one writes nothing, all shards agree on it, and it is moved and removed with its base.
 */

export const DATABASES = 16;
/** The start of the id range for the numbered databases 1 to 15 of all namespaces. */
export const DATABASE_IDS_START = 2 ** 30;
/**
 * The limit on base namespace ids. It keeps database ids below 2^31, which V8 stores as small
 * integers.
 */
export const BASE_IDS_END = DATABASE_IDS_START / DATABASES;

const mark = "..db";
const suffix = /\.\.db([1-9]|1[0-5])$/;

export function databaseOfPath(path: string): number {
  return path.includes(mark) ? Number(suffix.exec(path)?.[1] ?? 0) : 0;
}

export function basePath(path: string): string {
  return path.includes(mark) ? path.replace(suffix, "") : path;
}

/** Returns the path of database number `database` in the same base namespace as `path`. */
export function databasePath(path: string, database: number): string {
  return database === 0 ? basePath(path) : basePath(path) + mark + database;
}

export function databaseOfId(id: number): number {
  return id < DATABASE_IDS_START ? 0 : id % DATABASES;
}

export function baseId(id: number): number {
  return id < DATABASE_IDS_START ? id : Math.floor((id - DATABASE_IDS_START) / DATABASES);
}

/** Returns the id of database number `database` in the same base namespace as `id`. */
export function databaseId(id: number, database: number): number {
  return database === 0 ? baseId(id) : DATABASE_IDS_START + baseId(id) * DATABASES + database;
}

/** Returns `id` and, if it is a base namespace, the ids of its numbered databases. */
export function withDatabases(id: number): number[] {
  if (id !== baseId(id)) return [id];
  return Array.from({ length: DATABASES }, (_, database) => databaseId(id, database));
}

/** Returns the ids of withDatabases() as ranges of consecutive ids, whose rows are adjacent. */
export function idSpans(id: number): (readonly [first: number, last: number])[] {
  if (id !== baseId(id)) return [[id, id]];
  return [
    [id, id],
    [databaseId(id, 1), databaseId(id, DATABASES - 1)],
  ];
}

/** Returns the path of a namespace or numbered database, given a lookup for base namespaces. */
export function pathOfId(
  id: number,
  pathOfBase: (id: number) => string | undefined,
): string | undefined {
  const path = pathOfBase(baseId(id));
  return path === undefined ? undefined : databasePath(path, databaseOfId(id));
}
