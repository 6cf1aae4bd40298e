/**
 * Reads the statistics recorded by event-rate-recorder.ts, summed over the topics that a viewer may
 * see.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { forEachInTimeSlices } from "../common/time-slices.ts";
import { serverStatsDatabaseName } from "../series/state/server-database.ts";
import type { SeriesApi } from "../series/statements/series-api.ts";
import { toTagValue } from "./event-rate-recorder.ts";
import type { MonitorAccessFilter } from "./access-filter.ts";

/**
 * Each measurement's fields: `counts` accumulate over an interval, and `levels` are sampled at its
 * end.
 */
const fieldsByMeasurement = {
  topics: { counts: ["published", "fired"], levels: ["pending"] },
  lag: { counts: ["acknowledged", "failed", "died"], levels: ["waiting", "out", "dead", "age"] },
} as const;

type Measurement = keyof typeof fieldsByMeasurement;
export type EventMetricName = (typeof fieldsByMeasurement)[Measurement][
  | "counts"
  | "levels"][number];

export interface EventRatesQuery {
  readonly topic?: string | undefined;
  readonly group?: string | undefined;
  readonly from: number;
  readonly to: number;
  /** The maximum number of time bins to return. */
  readonly bins: number;
}

/** One value per bin for each field. Counts are per second, and levels are the bin's maximum. */
export type EventRates = Readonly<Record<EventMetricName, readonly number[]>> & {
  /** The start of the first bin. Every bin consists of whole, completed recording intervals. */
  readonly from: number;
  readonly stepMs: number;
};

export interface EventRatesDependencies {
  readonly series: (database: string) => SeriesApi;
  readonly intervalMs: number;
  readonly clock: Clock;
}

export async function readEventRates(
  source: EventRatesDependencies,
  viewer: MonitorAccessFilter,
  query: EventRatesQuery,
): Promise<EventRates> {
  const { intervalMs, clock } = source;
  const to = Math.floor(Math.min(query.to, clock.now()) / intervalMs) * intervalMs;
  const stepMs = Math.max(1, Math.ceil((to - query.from) / query.bins / intervalMs)) * intervalMs;
  const bins = Math.max(1, Math.ceil((to - query.from) / stepMs));
  const from = to - bins * stepMs;
  const sums = new Map<EventMetricName, number[]>();
  for (const measurement of ["topics", "lag"] as const) {
    const { counts, levels } = fieldsByMeasurement[measurement];
    for (const name of [...counts, ...levels])
      sums.set(
        name,
        Array.from({ length: bins }, () => 0),
      );
    const results = await queryMeasurement(source, {
      ...query,
      measurement,
      viewer,
      from,
      to,
      stepMs,
    });
    const addSeries = ({ tags, rows }: (typeof results)[number]): void => {
      if (!viewer.sees("listPartitions", tags["topic"] ?? "")) return;
      for (const name of [...counts, ...levels]) {
        const values = sums.get(name) as number[];
        const divisor = counts.some((each) => each === name) ? stepMs / 1000 : 1;
        for (const row of rows) {
          const bin = (row.time - from) / stepMs;
          const value = (row[name] ?? 0) / divisor;
          const sum = values[bin] ?? 0;
          values[bin] = name === "age" ? Math.max(sum, value) : sum + value;
        }
      }
    };
    await forEachInTimeSlices(results, addSeries, clock);
  }
  return { from, stepMs, ...(Object.fromEntries(sums) as Record<EventMetricName, number[]>) };
}

interface MeasurementQuery extends EventRatesQuery {
  readonly measurement: Measurement;
  readonly viewer: MonitorAccessFilter;
  readonly stepMs: number;
}

async function queryMeasurement({ series }: EventRatesDependencies, question: MeasurementQuery) {
  const { measurement, viewer, topic, from, to, stepMs } = question;
  const { counts, levels } = fieldsByMeasurement[measurement];
  const group = measurement === "lag" ? question.group : undefined;
  const columns = [
    ...counts.map((name) => `sum("${name}") AS "${name}"`),
    ...levels.map((name) => `max("${name}") AS "${name}"`),
  ];
  const text =
    `SELECT ${columns.join(", ")} FROM ${measurement} WHERE namespace = $namespace` +
    (topic === undefined ? "" : " AND topic = $topic") +
    (group === undefined ? "" : ` AND "group" = $group`) +
    ` AND time >= ${from}ms AND time < ${to}ms` +
    ` GROUP BY time(${stepMs}ms, ${to % stepMs}ms), * fill(none)`;
  const params = {
    namespace: viewer.namespace,
    topic: toTagValue(topic ?? ""),
    group: toTagValue(group ?? ""),
  };
  type Row = Readonly<Partial<Record<EventMetricName, number | null>>> & { readonly time: number };
  return series(serverStatsDatabaseName)
    .query<Row>(text, { params })
    .catch((error: unknown) => {
      // NOT_FOUND means that no statistics have been recorded yet.
      if (isCronosError(error, "NOT_FOUND")) return [];
      throw error;
    });
}
