/**
 * Counts the values that an export changes because of SET TYPE. An export reads each field in its
 * declared type, as queries do, because a shard group on the target accepts only one type. Casting
 * to the type in which a value was written returns the original, which is compared with the
 * exported value.
 */
import { formatCellForMessage } from "./conversions.ts";
import { pluralize } from "./pluralize.ts";
import { parseQueryChunk } from "./query-chunk.ts";
import { resolveDatabaseNames, quoteInfluxIdentifier, queryRows } from "./series-schema.ts";
import type { FieldKind, MeasurementRef } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { fetchFieldTypeHistories } from "./field-type-histories.ts";
import type { FieldTypePeriod } from "./field-type-histories.ts";

type Value = number | bigint | string | boolean;

interface SetField extends MeasurementRef {
  readonly name: string;
  readonly setKind: FieldKind;
}

/** Counts omitted or changed values as rejected, in the database `wanted` or in all databases. */
export async function reportFieldTypeChangeLosses(
  link: TransferHttpClient,
  wanted: string | undefined,
  tally: TransferProgressTracker,
): Promise<void> {
  for (const database of await resolveDatabaseNames(link, wanted)) {
    const measurements = await queryRows(
      link,
      `SHOW MEASUREMENTS ON ${quoteInfluxIdentifier(database)}`,
    );
    for (const [measurement = ""] of measurements) {
      const fields = await fetchFieldTypeHistories(link, { database, measurement });
      if (fields === undefined) return;
      for (const [name, { setKind, spans }] of fields) {
        if (setKind === undefined) continue;
        const others = spans.filter(({ kind }) => kind !== setKind);
        await compare({ link, tally }, { database, measurement, name, setKind }, others);
      }
    }
  }
}

async function compare(
  { link, tally }: { readonly link: TransferHttpClient; readonly tally: TransferProgressTracker },
  field: SetField,
  spans: readonly FieldTypePeriod[],
): Promise<void> {
  const { database: db, measurement, name, setKind } = field;
  const fieldLabel = `${db}.${measurement}.${name}`;
  let converted = 0;
  for (const span of spans) {
    const cast = `${quoteInfluxIdentifier(name)}::${span.kind}`;
    const from = `${quoteInfluxIdentifier(span.policy)}.${quoteInfluxIdentifier(measurement)}${whereOf(span)}`;
    const q = `SELECT ${quoteInfluxIdentifier(name)}::field, ${cast} FROM ${from} GROUP BY *`;
    for await (const text of link.lines("/query", { query: { db, q } })) {
      for (const row of parseQueryChunk(text, link).flatMap(({ values = [] }) => values)) {
        const [time, shown, written] = row as [string, Value | null, Value | null];
        if (written === null || isOnlyCast(shown, written, { setKind, kind: span.kind })) continue;
        if (shown !== null && isSame(shown, written)) {
          converted++;
          continue;
        }
        const result =
          shown === null ? "is left out" : `becomes ${formatCellForMessage(String(shown))}`;
        const cause = `the field is set to ${setKind}; SELECT ${cast} returns the original`;
        tally.refuse(
          `${fieldLabel} at ${time}`,
          `${formatCellForMessage(String(written))} ${result}: ${cause}`,
        );
      }
    }
  }
  if (converted === 0) return;
  tally.note(
    `${fieldLabel}: ${pluralize(converted, "values")} converted to ${setKind} by SET TYPE`,
  );
}

/**
 * Builds the WHERE clause for a time range. It omits the bounds of the first and last shard groups,
 * which are out of range for queries.
 */
function whereOf({ from, to }: FieldTypePeriod): string {
  const limit = 9_223_372_036;
  const bounds = [from > -limit && `time >= ${from}s`, to < limit && `time < ${to}s`];
  return bounds.some(Boolean) ? ` WHERE ${bounds.filter(Boolean).join(" AND ")}` : "";
}

/**
 * Returns true if the difference is caused only by the cast. A numeric cast also returns values
 * that were written in the declared type.
 */
function isOnlyCast(
  shown: Value | null,
  written: Value,
  { setKind, kind }: { readonly setKind: FieldKind; readonly kind: FieldKind },
): boolean {
  if (!isNumber(shown) || !isNumber(written) || isSame(shown, written)) return false;
  if (kind === "float") return Number(shown) === Number(written);
  if (setKind !== "float") return false;
  return !Number.isInteger(Number(shown)) || Math.abs(Number(shown)) > 2 ** 64;
}

function isNumber(value: Value | null): value is number | bigint {
  return typeof value === "number" || typeof value === "bigint";
}

/** Whether the original can be restored from the converted value. */
function isSame(shown: Value, written: Value): boolean {
  const hasBoolean = typeof shown === "boolean" || typeof written === "boolean";
  if (hasBoolean && (isNumber(shown) || isNumber(written))) {
    return Number(shown) === Number(written);
  }
  return String(shown) === String(written);
}
