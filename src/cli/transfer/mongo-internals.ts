/**
 * Identifies MongoDB's internal collections. All others are user data, including system.js and
 * collections that applications created in the admin, config and local databases.
 */

/**
 * Matches the system collections that any database may have. View definitions and time series
 * buckets are among them, because they are copied with their collections.
 */
const everywhere = /^system\.(?:views|profile|indexes|namespaces|(?:buckets|resharding)\..*)$/;
const accounts = /^(?:\$admin\.)?system\.(?:users|roles)$/;

const configNames =
  "actionlog analyzeShardKey\\w* cache\\..* changelog chunks clusterParameters collections " +
  "csrs\\..* databases external_validation_keys image_collection lockpings locks migrations " +
  "migrationCoordinators mongos placementHistory queryAnalyzers rangeDeletions\\w* " +
  "sampledQueries\\w* settings shards shard\\..* tags tenantMigration\\w* shardMergeRecipients " +
  "shardSplitDonors transactions transaction_coordinators vectorClock version " +
  "\\w*[rR]esharding.* localRenameParticipants collection_critical_sections " +
  "user_writes_critical_sections fast_count_\\w*";

const internalCollections: ReadonlyMap<string, RegExp> = new Map([
  ["admin", namesPattern("tempusers temproles")],
  ["config", namesPattern(configNames)],
  ["local", namesPattern("startup_log oplog\\..* replset\\..* me sources slaves clustermanager")],
]);

function namesPattern(names: string): RegExp {
  return new RegExp(`^(?:\\$cmd|system\\.(?!js$).*|${names.replaceAll(" ", "|")})$`);
}

export function isInternalDatabase(database: string): boolean {
  return internalCollections.has(database);
}

/** Returns true if the collection stores users or roles. */
export function isAccountCollection(name: string): boolean {
  return accounts.test(name);
}

/** Returns true if an import silently skips the collection. `wanted` is the value of --db. */
export function isSkippedCollection(
  database: string,
  name: string,
  wanted: string | undefined,
): boolean {
  if (wanted !== undefined && database !== wanted) return true;
  if (isAccountCollection(name)) return false;
  if (everywhere.test(name) || name === "$admin.system.version") return true;
  const isInternal = internalCollections.get(database)?.test(name) === true;
  // If --db names an internal database, its collections are copied, except for system.*.
  return isInternal && (wanted === undefined || name.startsWith("system."));
}
