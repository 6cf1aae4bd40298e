/**
 * Reads the schemas of the measurements that a query selects by regular expression. There can be
 * thousands, and planning cannot pause. The data source keeps them for the rest of the query.
 */
import { must } from "../../../base/assert.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import type { Source } from "../../ast.ts";
import type { SelectContext } from "../../result.ts";
import type { CompiledSelect } from "../compile/compile.ts";
import type { PausableWork } from "./pacer.ts";
import { findMeasurementNames, measurementInput } from "./plan.ts";

export function* preloadMeasurements(
  compiled: CompiledSelect,
  context: SelectContext,
  sources: readonly Source[] = compiled.statement.sources,
): PausableWork<void> {
  for (const source of sources) {
    if (source.kind === "subquery") {
      const inner = compiled.subqueries.get(source.statement);
      if (inner !== undefined) yield* preloadMeasurements(inner, context);
    } else if (source.kind !== "measurement") {
      yield* preloadMeasurements(compiled, context, source.sources);
    } else if (source.regex !== undefined) {
      // Planning reports an invalid source.
      const found = tryOrUndefined(() => findMeasurementNames(source, context));
      for (const name of found?.names ?? []) {
        const info = context.data.measurement(must(found).policyId, name, compiled.typeRange);
        if (info !== undefined) measurementInput(info);
        yield;
      }
    }
  }
}
