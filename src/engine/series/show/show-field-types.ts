/**
 * Implements SHOW FIELD TYPES, which lists the types that each field was written with, by retention
 * policy and time. Adjacent shard groups are merged into one row. A type assigned with SET TYPE is
 * a row without a policy and times.
 */
import type { StatementOf } from "../../../influxql/ast.ts";
import type { Field, Measurement } from "../../../models/series/catalog/measurement.ts";
import {
  allTimeRangeInSeconds,
  fieldIdsInGroup,
  shardGroupsBetween,
  hasShardGroups,
} from "../../../models/series/catalog/shard-groups.ts";
import { fieldTypeName } from "../../../models/series/columns/field-type.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { createResultTable } from "../results/query-result.ts";
import {
  compareNamesByUtf8,
  resolveStatementDatabase,
  applyLimitAndOffset,
  matchingMeasurements,
} from "../state/statement-context.ts";
import type { ShowContext } from "../state/statement-context.ts";
import type { LazyShowResult } from "./show-schema.ts";

const columns = ["fieldKey", "fieldType", "retentionPolicy", "startTime", "endTime"];
/** The range of all valid timestamps, in seconds. */
const allTime = { from: -9_223_372_037, to: 9_223_372_037 };

interface Span {
  readonly field: Field;
  readonly from: number;
  to: number;
}

export function* showFieldTypes(
  statement: StatementOf<"show field keys">,
  state: ShowContext,
): LazyShowResult {
  const database = resolveStatementDatabase(state, statement.database);
  for (const measurement of yield* matchingMeasurements(state, database, statement.sources)) {
    const rows: (string | null)[][] = measurement.newestFields
      .filter(({ isSet }) => isSet === true)
      .map(({ name, type }) => [name, fieldTypeName(type), null, null, null]);
    for (const policy of database.policies) {
      for (const { field, from, to } of spansOf(state.view, measurement, policy.id)) {
        rows.push([field.name, fieldTypeName(field.type), policy.name, timeOf(from), timeOf(to)]);
      }
      yield undefined;
    }
    rows.sort((a, b) => compareNamesByUtf8(a[0] ?? "", b[0] ?? ""));
    const shown = applyLimitAndOffset(rows, statement);
    if (shown.length > 0) yield createResultTable(columns, shown, measurement.name);
  }
}

function spansOf(view: ReadView, measurement: Measurement, policyId: number): Span[] {
  if (!hasShardGroups(view))
    return measurement.newestFields.map((field) => ({ field, ...allTime }));
  const spans: Span[] = [];
  const last = new Map<number, Span>();
  for (const group of shardGroupsBetween(view, policyId, allTimeRangeInSeconds)) {
    for (const id of fieldIdsInGroup(view, group, measurement)) {
      const field = measurement.fields[id];
      const before = last.get(id);
      if (before?.to === group.from) before.to = group.to;
      else if (field !== undefined && field.isDropped !== true) {
        const span = { field, from: group.from, to: group.to };
        spans.push(span);
        last.set(id, span);
      }
    }
  }
  return spans;
}

function timeOf(second: number): string {
  return new Date(second * 1000).toISOString().replace(".000", "");
}
