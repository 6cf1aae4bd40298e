/**
 * The argument checks of time-series operations. Point values are validated when they are converted
 * to line protocol. Permissions come from grants rather than ACL rules; see series-access.ts.
 */
import { types } from "node:util";
import { isRecord, isRecordOrEmpty } from "../../base/is-record.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import type { Statement } from "../../influxql/ast.ts";
import { isWriteStatement } from "../../influxql/is-write-statement.ts";
import { parseQuery } from "../../influxql/parse.ts";
import type {
  SeriesApi,
  SeriesKeysApi,
  SeriesRunOptions,
  SeriesScope,
  SeriesStreamOptions,
  SeriesWriteOptions,
} from "../series/statements/series-api.ts";
import type { PromqlOptions, PromqlRangeOptions } from "../series/promql/promql-api.ts";
import type { Point } from "../series/results/point-lines.ts";
import {
  markSignatureSynchronous,
  createArgumentCheckWrapper,
  defineCallSignature,
} from "./check-calls.ts";
import {
  anyValueShape,
  objectWithFields,
  objectShape,
  oneOf,
  optional,
  orNull,
  predicateShape,
  shapeError,
  abortSignalShape,
  textShape,
} from "../common/shape.ts";
import type { FieldShapes, Shape } from "../common/shape.ts";
import type { AlertRule } from "../series/rules/rules-api.ts";

const durationShape = predicateShape('a duration such as "30s"', (it) => typeof it === "string");

const tagsShape: Shape = {
  expected: "an object",
  accepts: (given) => given !== null && isRecordOrEmpty(given),
};
/** The contents of `tags` and `fields` are validated when the point is converted to a line. */
const pointFields: FieldShapes<Point> = {
  measurement: textShape,
  tags: tagsShape,
  fields: { expected: "an object", accepts: isRecord },
  time: optional(anyValueShape),
};
const point = objectWithFields<Point>(pointFields);
const pointNames = new Set(Object.keys(pointFields));

/**
 * A fast check, since a write may have a million points. The full check runs only on unknown keys.
 */
function isPoint(given: unknown): boolean {
  if (typeof given !== "object" || given === null) return false;
  for (const name in given) if (!pointNames.has(name)) return point.accepts(given);
  const { tags, fields: values } = given as Partial<Point>;
  return isRecord(values) && tagsShape.accepts(tags);
}

/** Accepts an array of points, or line protocol. */
const input: Shape = {
  expected: "a list of points, or text or bytes of the line protocol",
  accepts: (given) => {
    if (Array.isArray(given)) return given.every(isPoint);
    return typeof given === "string" || ArrayBuffer.isView(given);
  },
  refusal: (given, field) => {
    const at = Array.isArray(given) ? given.findIndex((each) => !isPoint(each)) : -1;
    return at < 0 ? undefined : shapeError(point, Reflect.get(given, at), `${field}[${at}]`);
  },
};
const write = defineCallSignature({
  input,
  options: orNull(
    objectWithFields<SeriesWriteOptions>({
      policy: optional(textShape),
      precision: optional(textShape),
    }),
  ),
});

const query = {
  params: optional(objectShape),
  policy: optional(textShape),
  times: optional(oneOf(["ms", "ns"])),
};
const run = defineCallSignature({
  text: textShape,
  options: optional(
    objectWithFields<SeriesRunOptions>({ ...query, signal: orNull(abortSignalShape) }),
  ),
});
const instant: Shape = {
  expected: "a Date, or a whole number of Unix ms",
  accepts: (given) => Number.isSafeInteger(types.isDate(given) ? given.getTime() : given),
};
const stepMs: Shape = {
  expected: "an integer, 1 or more",
  accepts: (given) => Number.isSafeInteger(given) && Number(given) > 0,
};
const promql = { policy: optional(textShape), signal: orNull(abortSignalShape) };
type NewKey = Parameters<SeriesKeysApi["create"]>[0];

export const withSeriesArgumentChecks = createArgumentCheckWrapper<SeriesApi>("series()", {
  write,
  query: run,
  rows: markSignatureSynchronous(run),
  promql: defineCallSignature({
    text: textShape,
    options: optional(objectWithFields<PromqlOptions>({ time: optional(instant), ...promql })),
  }),
  promqlRange: defineCallSignature({
    text: textShape,
    options: objectWithFields<PromqlRangeOptions>({
      start: instant,
      end: instant,
      stepMs,
      ...promql,
    }),
  }),
  stream: defineCallSignature({
    text: textShape,
    options: optional(
      objectWithFields<SeriesStreamOptions>({ ...query, token: optional(textShape) }),
    ),
  }),
  createDatabase: defineCallSignature(),
  keys: {
    create: defineCallSignature({
      key: objectWithFields<NewKey>({
        name: textShape,
        access: textShape,
        pattern: optional(textShape),
      }),
    }),
    list: defineCallSignature(),
    revoke: defineCallSignature({ name: textShape }),
  },
  rules: {
    set: defineCallSignature({
      rule: objectWithFields<AlertRule>({
        name: textShape,
        query: textShape,
        topic: textShape,
        for: optional(durationShape),
        keepFiringFor: optional(durationShape),
        interval: optional(durationShape),
        labels: optional(objectShape),
        annotations: optional(objectShape),
      }),
    }),
    load: defineCallSignature({
      name: textShape,
      yaml: textShape,
      options: optional(objectWithFields<{ topic?: string }>({ topic: optional(textShape) })),
    }),
    remove: defineCallSignature({ name: textShape }),
    list: defineCallSignature(),
    alerts: defineCallSignature(),
  },
});

export const withAsyncTxSeriesArgumentChecks = createArgumentCheckWrapper<Pick<SeriesApi, "write">>(
  "tx.series()",
  {
    write,
  },
);
export const withTxSeriesArgumentChecks = createArgumentCheckWrapper<SeriesScope>(
  "tx.series()",
  { write },
  "values",
);

/**
 * Returns true if any statement writes. KILL QUERY does not count, as operators need it during a
 * pause.
 */
export function hasWritingStatement(statements: readonly Statement[]): boolean {
  return statements.some((each) => each.kind !== "kill query" && isWriteStatement(each));
}

/**
 * Like hasWritingStatement(), for query text. An unparsable query fails before it writes, so it
 * counts as a read.
 */
export function isWritingQuery(source: string, params?: Parameters<typeof parseQuery>[1]): boolean {
  return tryOrUndefined(() => hasWritingStatement(parseQuery(source, params))) ?? false;
}
