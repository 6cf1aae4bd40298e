/** The names for `cronosdb bench shards --only`; apart, so that flags do not load the loads. */

export const measurements = [
  "sets",
  "transactions",
  "events",
  "values",
  "queries",
  "forwarding",
  "move",
] as const;
export type Measurement = (typeof measurements)[number];
