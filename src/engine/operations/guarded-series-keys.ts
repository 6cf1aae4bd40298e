/**
 * Restricts the management of API keys to administrators, for requests that carry their
 * credentials.
 */
import { CronosError } from "../../base/errors.ts";
import type { SeriesAccessControl } from "./series-access.ts";
import { parseSeriesCredentials } from "../series/access/series-credentials.ts";
import type { SeriesApiKeyStore } from "../series/access/series-keys.ts";

export type ApiKeyOperations = Pick<SeriesApiKeyStore, "create" | "list" | "drop">;

/**
 * Wraps `keys` so that each call throws UNAUTHENTICATED or PERMISSION_DENIED for a
 * non-administrator.
 */
export function withApiKeyAdminCheck(
  keys: ApiKeyOperations,
  access: Pick<SeriesAccessControl, "authenticate">,
  { header, client }: { readonly header: string | undefined; readonly client: string },
): ApiKeyOperations {
  const check = (): void => {
    const caller = access.authenticate(parseSeriesCredentials(new Map(), header), client);
    if (caller !== "nobody" && caller.isAdmin) return;
    throw new CronosError("PERMISSION_DENIED", "API keys need an administrator of time series");
  };
  return {
    create: async (key) => {
      check();
      return keys.create(key);
    },
    list: (database) => {
      check();
      return keys.list(database);
    },
    drop: async (database, name) => {
      check();
      return keys.drop(database, name);
    },
  };
}
