/** Builds JSON responses that mix BSON values with plain JSON values. */
import type { Steps } from "../../../base/steps.ts";
import { ExtendedJsonPrinter } from "../../../bson/extended-json.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeValueInSteps } from "../../../mql/large-values.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import type { RouteResult } from "../route.ts";

export const jsonContentType = "application/json; charset=utf-8";

export interface DocumentResponseOptions {
  readonly status?: number;
  /** BSON values, which are printed as extended JSON in the requested style. */
  readonly values?: Readonly<Record<string, BsonValue | undefined>>;
  /** Further fields, which are printed as plain JSON. */
  readonly plain?: object;
  readonly isCanonical?: boolean;
}

export function documentResponse(
  clock: SchedulerClock,
  parts: DocumentResponseOptions,
): Promise<RouteResult> {
  return runInSlices(printResponse(parts), clock);
}

function* printResponse(parts: DocumentResponseOptions): Steps<RouteResult> {
  const { status = 200, values = {}, plain = {}, isCanonical = false } = parts;
  const printer = new ExtendedJsonPrinter({ isCanonical });
  let comma = "";
  printer.add("{");
  for (const [name, value] of Object.entries(values)) {
    if (value === undefined) continue;
    printer.add(`${comma}"${name}":`);
    yield* printer.addValue(yield* encodeValueInSteps(value));
    comma = ",";
  }
  const others = JSON.stringify(plain).slice(1);
  printer.add(others === "}" ? others : comma + others);
  return { status, body: printer.finish(), contentType: jsonContentType };
}
