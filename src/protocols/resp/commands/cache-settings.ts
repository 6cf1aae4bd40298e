/** Implements `maxmemory` and `maxmemory-policy`, which belong to the connection's database. */
import { CronosError } from "../../../base/errors.ts";
import type { AuditEntry } from "../../../engine/auth/audit-log.ts";
import { cacheChangeAccessRequest } from "../../../engine/auth/cache-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import { cachePolicies } from "../../../engine/keys/cache-policies.ts";
import type { CacheSettings, CacheStatus } from "../../../engine/keys/namespaces-api.ts";
import type { RespClient } from "../command.ts";

const noCache: CacheStatus = { maxBytes: 0, policy: "noeviction", usedBytes: 0, evictedKeys: 0 };
const units: Readonly<Record<string, number>> = {
  "": 1,
  b: 1,
  k: 1e3,
  kb: 2 ** 10,
  m: 1e6,
  mb: 2 ** 20,
  g: 1e9,
  gb: 2 ** 30,
};

interface CacheParameter {
  readonly get: (settings: CacheSettings) => string;
  /** Throws a CronosError for an invalid value. */
  readonly parse: (value: string) => Partial<CacheSettings>;
}

export const cacheParameters: ReadonlyMap<string, CacheParameter> = new Map([
  ["maxmemory", { get: ({ maxBytes }) => String(maxBytes), parse: parseSize }],
  ["maxmemory-policy", { get: ({ policy }) => policy, parse: parsePolicy }],
] satisfies [string, CacheParameter][]);

/** Returns the defaults if the namespace does not exist, or the user may not use it. */
export function cacheOfClient({ session, account: { access } }: RespClient): CacheStatus {
  const { namespaces, namespaceName } = session;
  const name = Buffer.from(namespaceName).toString("latin1");
  if (!access.isUnrestricted && !access.mayUseNamespace(name)) return noCache;
  const namespace = namespaces.findNewest(namespaceName);
  return (namespace && namespaces.caches?.statusOf(namespace.id)) ?? noCache;
}

/**
 * Checks a change, and returns the function that stores it. Returns undefined if nothing changes,
 * because some programs set the defaults when they connect.
 */
export function prepareCacheChange(
  client: RespClient,
  changes: Partial<CacheSettings>,
): (() => Promise<AuditEntry>) | undefined {
  const { session, account } = client;
  const now = cacheOfClient(client);
  const { maxBytes = now.maxBytes, policy = now.policy } = changes;
  if (maxBytes === now.maxBytes && policy === now.policy) return undefined;
  const { namespaceName, namespaces } = session;
  requireAccess(account, cacheChangeAccessRequest(namespaceName));
  if (session.isAtomic || session.transaction !== undefined)
    throw new CronosError("INVALID_ARGUMENT", "it cannot be changed within a transaction");
  return async () => {
    await namespaces.api.setCache(namespaceName, changes);
    const detail = `${namespaceName}: ${maxBytes} bytes, ${policy}`;
    return { operation: "set the cache", detail };
  };
}

function parseSize(value: string): Partial<CacheSettings> {
  const [, digits, unit = ""] = /^(\d+)(b|[kmg]b?)?$/.exec(value.toLowerCase()) ?? [];
  const maxBytes = Number(digits) * (units[unit] ?? 1);
  if (Number.isSafeInteger(maxBytes)) return { maxBytes };
  throw new CronosError("INVALID_ARGUMENT", "argument must be a memory value");
}

function parsePolicy(value: string): Partial<CacheSettings> {
  const policy = cachePolicies.find((each) => each === value.toLowerCase());
  if (policy !== undefined) return { policy };
  const text = `argument(s) must be one of the following: ${cachePolicies.join(", ")}`;
  throw new CronosError("INVALID_ARGUMENT", text);
}
