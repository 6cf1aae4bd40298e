/** Lists the audit log entries that a viewer is allowed to see. */
import { adminAccessRequest } from "../auth/admin-request.ts";
import type { AuditRecord, AuditLog } from "../auth/audit-log.ts";
import { resolvePageLimit } from "../common/page.ts";
import { decodePageToken, encodePageToken } from "./page-token.ts";
import type { MonitorAccessFilter } from "./access-filter.ts";

export interface AuditLogQuery {
  readonly topic?: string | undefined;
  readonly group?: string | undefined;
  /** Selects the entries that mention this event id. */
  readonly id?: string | undefined;
  readonly limit?: number | undefined;
  readonly after?: string | undefined;
}

export interface AuditLogPage {
  /** The entries, newest first. */
  readonly changes: readonly AuditRecord[];
  readonly next?: string | undefined;
}

/**
 * Returns a page of entries. Entries without a topic, such as user changes, are visible only to
 * their author and to administrators.
 */
export async function listAuditLog(
  log: AuditLog,
  viewer: MonitorAccessFilter,
  { topic, group, id, ...page }: AuditLogQuery,
): Promise<AuditLogPage> {
  viewer.require("listGroups", topic);
  const isAdministrator = viewer.allows(adminAccessRequest("acl|log"));
  const { namespace, userName } = viewer;
  const seen = new Map<string, boolean>();
  const sees = (name: string): boolean => {
    if (!seen.has(name)) seen.set(name, viewer.sees("listGroups", name));
    return seen.get(name) === true;
  };
  const isWanted = (change: AuditRecord): boolean => {
    if ((change.namespace ?? namespace) !== namespace) return false;
    if (topic !== undefined && change.topic !== topic) return false;
    if (group !== undefined && change.group !== group) return false;
    if (id !== undefined && change.ids?.includes(id) !== true) return false;
    if (change.topic !== undefined) return sees(change.topic);
    return isAdministrator || change.user === userName;
  };
  const limit = resolvePageLimit(page.limit);
  const before = page.after === undefined ? undefined : decodePageToken(page.after, isNumber);
  const found = await log.list(isWanted, { limit: limit + 1, before });
  const last = found.length > limit ? found[limit - 1] : undefined;
  return { changes: found.slice(0, limit), next: last && encodePageToken(last.number) };
}

function isNumber(value: unknown): value is number {
  return Number.isSafeInteger(value);
}
