/** Logs and counts the samples of Prometheus and OpenTelemetry that were not stored. */
import { WarningThrottle } from "../engine/common/warning-throttle.ts";
import type { Clock } from "../ports/clock.ts";
import type { DroppedSamples } from "../protocols/http/influx/dropped-samples.ts";

const senders = { prometheus: "Prometheus remote write", otlp: "OTLP" } as const;

export function createDroppedSamplesReporter(parts: {
  readonly clock: Clock;
  readonly warn: (message: string) => void;
  readonly count: (dropped: DroppedSamples) => void;
}): (dropped: DroppedSamples) => void {
  const warnings = new WarningThrottle(parts);
  return (dropped) => {
    const { protocol, database, reason, count, example } = dropped;
    parts.count(dropped);
    const route = `${senders[protocol]} to database ${JSON.stringify(database.slice(0, 100))}`;
    const what = reason === "request" ? "request refused" : `${count} dropped (${reason})`;
    warnings.warn(`${protocol} ${reason}`, `${route}: ${what}: ${example}`);
  };
}
