/** Writes rows of a continuous query to its target, without removing earlier results. */
import { must } from "../../../base/assert.ts";
import type { SelectStatement } from "../../../influxql/ast.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { writeSelectInto } from "../results/into.ts";
import type { ContinuousQueryDependencies } from "./continuous-dependencies.ts";

/** Resolves with an error message if the target rejected points. */
export async function writeResults(
  rows: AsyncIterable<SeriesChunk>,
  select: SelectStatement,
  { lock, write }: ContinuousQueryDependencies,
): Promise<string | undefined> {
  const { message } = await writeSelectInto(rows, select, (request) => {
    return lock.shared(must(select.into), () => write(request));
  });
  return message;
}
