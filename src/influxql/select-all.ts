/** The statement with which joins and background work read whole points. */
import type { Measurement, SelectStatement } from "./ast.ts";

const wildcard = { kind: "wildcard", type: undefined } as const;

/** Builds the statement SELECT * FROM sources GROUP BY *. */
export function buildSelectAll(sources: SelectStatement["sources"]): SelectStatement {
  return {
    kind: "select",
    fields: [{ expression: wildcard, alias: "" }],
    into: undefined,
    sources,
    condition: undefined,
    dimensions: [wildcard],
    having: undefined,
    fill: undefined,
    orderBy: [],
    limit: 0,
    offset: 0,
    slimit: 0,
    soffset: 0,
    timeZone: undefined,
  };
}

export function buildMeasurementSource(name: string, database = "", policy = ""): Measurement {
  return { kind: "measurement", database, policy, name, regex: undefined, alias: "" };
}
