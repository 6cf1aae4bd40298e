/** Protocol constants for calls that connect() sends directly to the shard that owns their data. */

/**
 * The response header in which a sharded server sends the token of the process serving an exchange.
 */
export const servingProcessTokenHeader = "cronos-process";

/**
 * An alternative path for DataService.Call, which every process serves locally without forwarding.
 */
export const directShardCallPath = "/cronos_db.direct.DataService/Call";

/** Matches the operations that may use `directShardCallPath`. */
export const directShardOperationPattern =
  /^(?:keys\.|zmap\.|bucket\.(?:insert|findOne|count|distinct|update|replace|delete|search))/;
