/** Authenticates the requests of the InfluxDB routes. */
import type {
  SeriesAccessControl,
  SeriesCaller,
} from "../../../engine/operations/series-access.ts";
import { parseSeriesCredentials } from "../../../engine/series/access/series-credentials.ts";
import type { InfluxRequest } from "./influx-route.ts";

/**
 * Returns the request's user. Rejects with UNAUTHENTICATED and the message that InfluxDB 1.x uses.
 */
export async function authenticateCaller(
  { query, headers, client }: Pick<InfluxRequest, "query" | "headers" | "client">,
  access: Pick<SeriesAccessControl, "verify" | "authenticate">,
): Promise<SeriesCaller> {
  const { authorization } = headers;
  const header = typeof authorization === "string" ? authorization : undefined;
  const credentials = parseSeriesCredentials(query, header);
  await access.verify(credentials, client);
  return access.authenticate(credentials, client);
}
