/** What the server and connect() agree on for calls that go straight to the owner of their data. */

/** With several shards, the headers of an exchange have the token of the process that serves it. */
export const processMetadata = "cronos-process";

/** DataService.Call under a path that every process serves itself instead of forwarding it. */
export const directCallPath = "/cronos_db.direct.DataService/Call";

/** The operations that may use that path. */
export const directOperations =
  /^(?:keys\.|zmap\.|bucket\.(?:insert|findOne|count|distinct|update|replace|delete|search))/;
