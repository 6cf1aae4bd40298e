/** Restricts time-series permissions for web pages that may only read. */
import { CronosError } from "../../../base/errors.ts";
import { isWriteStatement } from "../../../influxql/is-write-statement.ts";
import type { InfluxBackend } from "./influx-route.ts";

/** Wraps `access` so that every write throws PERMISSION_DENIED with the message `reason`. */
export function restrictToReadOnly(
  access: InfluxBackend["access"],
  reason: string,
): InfluxBackend["access"] {
  const refuse = (): never => {
    throw new CronosError("PERMISSION_DENIED", reason);
  };
  return {
    verify: (credentials, client) => access.verify(credentials, client),
    authenticate: (credentials, client) => access.authenticate(credentials, client),
    queryCallerOf: (caller, client) => access.queryCallerOf(caller, client),
    onChange: (listener) => access.onChange(listener),
    authorizeMetrics: (caller, scope) => access.authorizeMetrics(caller, scope),
    authorizeWrite: refuse,
    authorizeQuery: (caller, statements, scope) => {
      if (statements.some(isWriteStatement)) refuse();
      access.authorizeQuery(caller, statements, scope);
    },
  };
}
