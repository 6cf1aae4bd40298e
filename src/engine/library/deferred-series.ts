/** Writes points in an interactive transaction. Their lines are parsed and stored at commit. */
import type { Session } from "../sessions/session.ts";
import type { SeriesWriteService, LineWriteRequest } from "../series/results/write-service.ts";
import { throwIfPointsRejected } from "../series/statements/series-api.ts";

/** The approximate memory overhead of a queued write, excluding its lines. */
const WRITE_BYTES = 256;

export function writeSeriesAtCommit(
  session: Session,
  series: SeriesWriteService,
  request: LineWriteRequest,
): void {
  const write = series.prepare(request);
  session.writeAtCommit(
    (tx) => throwIfPointsRejected(write(tx)),
    WRITE_BYTES + request.lines.length,
  );
}
