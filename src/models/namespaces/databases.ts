/**
 * The numbered databases of Redis. Database 0 of the namespace `shop` is `shop` itself, its *base*;
 * database 3 is the namespace `shop..db3`. No path in the tree has two dots in a row.
 *
 * Databases have no rows in the tree: their ids are computed from the id of the base. So selecting
 * one writes nothing, all shards agree on it, and it is moved and removed with its base.
 */

export const DATABASES_PER_NAMESPACE = 16;
/** The start of the id range for the numbered databases 1 to 15 of all namespaces. */
export const NUMBERED_DATABASE_IDS_START = 2 ** 30;
/**
 * The limit on base namespace ids. It keeps database ids below 2^31, which V8 stores as small
 * integers.
 */
export const BASE_NAMESPACE_IDS_END = NUMBERED_DATABASE_IDS_START / DATABASES_PER_NAMESPACE;

const mark = "..db";
const suffix = /\.\.db([1-9]|1[0-5])$/;

export function databaseNumberFromPath(path: string): number {
  return path.includes(mark) ? Number(suffix.exec(path)?.[1] ?? 0) : 0;
}

export function baseNamespacePath(path: string): string {
  return path.includes(mark) ? path.replace(suffix, "") : path;
}

/** Returns the path of database number `database` in the same base namespace as `path`. */
export function numberedDatabasePath(path: string, database: number): string {
  return database === 0 ? baseNamespacePath(path) : baseNamespacePath(path) + mark + database;
}

export function databaseNumberFromId(id: number): number {
  return id < NUMBERED_DATABASE_IDS_START ? 0 : id % DATABASES_PER_NAMESPACE;
}

export function baseNamespaceId(id: number): number {
  return id < NUMBERED_DATABASE_IDS_START
    ? id
    : Math.floor((id - NUMBERED_DATABASE_IDS_START) / DATABASES_PER_NAMESPACE);
}

/** Returns the id of database number `database` in the same base namespace as `id`. */
export function numberedDatabaseId(id: number, database: number): number {
  return database === 0
    ? baseNamespaceId(id)
    : NUMBERED_DATABASE_IDS_START + baseNamespaceId(id) * DATABASES_PER_NAMESPACE + database;
}

/** Returns `id` and, if it is a base namespace, the ids of its numbered databases. */
export function namespaceAndDatabaseIds(id: number): number[] {
  if (id !== baseNamespaceId(id)) return [id];
  return Array.from({ length: DATABASES_PER_NAMESPACE }, (_, database) =>
    numberedDatabaseId(id, database),
  );
}

/**
 * Returns the ids of namespaceAndDatabaseIds() as ranges of consecutive ids, whose rows are
 * adjacent.
 */
export function namespaceAndDatabaseIdRanges(
  id: number,
): (readonly [first: number, last: number])[] {
  if (id !== baseNamespaceId(id)) return [[id, id]];
  return [
    [id, id],
    [numberedDatabaseId(id, 1), numberedDatabaseId(id, DATABASES_PER_NAMESPACE - 1)],
  ];
}

/** Returns the path of a namespace or numbered database, given a lookup for base namespaces. */
export function namespacePathFromId(
  id: number,
  lookupBasePath: (id: number) => string | undefined,
): string | undefined {
  const path = lookupBasePath(baseNamespaceId(id));
  return path === undefined ? undefined : numberedDatabasePath(path, databaseNumberFromId(id));
}
