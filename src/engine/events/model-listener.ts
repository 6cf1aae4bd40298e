/** Forwards the events model's notifications to the metrics and the warning log. */
import { toCronosError } from "../../base/errors.ts";
import type { EventMetricsListener } from "../../models/events/topics/listener.ts";
import type { Clock } from "../../ports/clock.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import { WarningThrottle } from "../common/warning-throttle.ts";
import type { DeliveryLagStats } from "./delivery-lag-stats.ts";

interface ListenerDependencies {
  readonly clock: Clock;
  readonly metrics: EngineMetrics;
  readonly warn: (message: string) => void;
}

export function createEventsModelListener(
  parts: ListenerDependencies,
  fireLag: DeliveryLagStats,
): EventMetricsListener {
  const { metrics, warn } = parts;
  const rare = new WarningThrottle(parts);
  return {
    published: (stored, duplicates) => {
      if (stored > 0) metrics.count("eventsPublished", stored);
      if (duplicates > 0) metrics.count("eventsDuplicate", duplicates);
    },
    cancelled: (events) => metrics.count("eventsCancelled", events),
    delivered: (events) => metrics.count("eventsDelivered", events),
    acknowledged: (events) => metrics.count("eventsAcknowledged", events),
    failed: (events) => metrics.count("eventsFailed", events),
    timedOut: (events) => metrics.count("eventsTimedOut", events),
    died: (events) => metrics.count("eventsDeadLettered", events),
    scheduleRuns: (runs) => metrics.count("scheduleRuns", runs),
    scheduleFailed: (error) => warn(`Schedule could not run: ${toCronosError(error).message}`),
    scheduleRefused: (message) => rare.warn("refused runs", message),
    warn,
    removed: (events) => metrics.count("eventsRemoved", events),
    fireLag: (lagMs, count) => {
      fireLag.add(lagMs, count);
      metrics.observe("fireLag", lagMs, count);
    },
  };
}
