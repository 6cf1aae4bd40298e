/**
 * With this header, the client of a Transact stream promises that only the retries of a transaction
 * follow it until one commits. See engine/library/namespace-pins.ts.
 */
export const onlyRetriesHeader = "cronos-only-retries";
