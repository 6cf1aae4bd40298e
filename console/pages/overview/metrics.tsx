/** The eight key metrics on the overview page, each with a sparkline of the last hour. */
import { callApi } from "../../api/call.ts";
import type { ApiResponse } from "../../api/call.ts";
import type { Topic } from "../../api/schemas.ts";
import { CollapsibleTable } from "../../parts/legend.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { now } from "../../state/clock.ts";
import { usePoll } from "../../state/poll.ts";
import type { Poll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatApproximate, formatCount, formatDuration, sum } from "../../text/numbers.ts";
import { LATE_MS } from "../groups/diagnosis.ts";

export type Rates = ApiResponse<"getRates">;

interface Metric {
  readonly name: string;
  readonly value: number;
  readonly history: readonly number[];
  readonly format: (value: number) => string;
  readonly isBad?: boolean;
}

export function useRates(
  of: { readonly topic?: string; readonly group?: string },
  spanMs = 3_600_000,
): Poll<Rates> {
  const load = (signal: AbortSignal): Promise<Rates> =>
    callApi("getRates", { ...of, from: now() - spanMs, bins: 120 }, signal);
  return usePoll(["rates", of, spanMs], hasPermission("getRates") ? load : undefined, 15_000);
}

export function OverviewMetrics({
  topics,
  rates,
}: {
  readonly topics: readonly Topic[];
  readonly rates: Rates | undefined;
}) {
  const rate = (name: string, history: readonly number[] = []): Metric => {
    return {
      name,
      history,
      value: history.at(-1) ?? 0,
      format: (value) => (rates ? `${formatApproximate(value)} /s` : "…"),
    };
  };
  const level = (name: string, field: "waiting" | "pending" | "dead"): Metric => {
    return {
      name,
      history: rates?.[field] ?? [],
      value: sum(topics.map((each) => each[field])),
      format: formatCount,
    };
  };
  // Topics without groups are ignored, since no consumer is behind on them.
  const ageMs = topics.reduce(
    (most, { groups, oldestDueAt = Infinity }) =>
      groups ? Math.max(most, now() - oldestDueAt) : most,
    0,
  );
  const figures: readonly Metric[] = [
    rate("Published", rates?.published),
    rate("Fell due", rates?.fired),
    rate("Acknowledged", rates?.acknowledged),
    { ...rate("Failed", rates?.failed), isBad: !!rates?.failed.at(-1) },
    {
      name: "Oldest waiting",
      history: rates?.age ?? [],
      value: ageMs / 1000,
      format: (value) => (value === 0 ? "–" : formatDuration(value * 1000)),
      isBad: ageMs > LATE_MS,
    },
    { ...level("Waiting", "waiting"), isBad: ageMs > LATE_MS },
    level("Due later", "pending"),
    level("Dead letters", "dead"),
  ];
  return (
    <section aria-label="The last hour">
      <dl class="figures">
        {figures.map(({ name, value, history, format, isBad }) => (
          <div>
            <dt>{name}</dt>
            <dd class={isBad ? "bad" : undefined}>
              {format(value)}
              <Sparkline values={history} />
            </dd>
          </div>
        ))}
      </dl>
      {rates && (
        <CollapsibleTable>{() => <History rates={rates} figures={figures} />}</CollapsibleTable>
      )}
    </section>
  );
}

function Sparkline({ values }: { readonly values: readonly number[] }) {
  const most = Math.max(...values) || 1;
  const points = values.map((value, at) => `${at},${(19 - (value / most) * 18).toFixed(1)}`);
  return (
    <svg
      class="sparkline"
      viewBox={`0 0 ${Math.max(values.length - 1, 1)} 20`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      <polyline points={points.join(" ")} />
    </svg>
  );
}

function History({
  rates,
  figures,
}: {
  readonly rates: Rates;
  readonly figures: readonly Metric[];
}) {
  const columns: Column<number>[] = [
    { title: "From", cell: (bin) => <Time at={rates.from + bin * rates.stepMs} /> },
    ...figures.map(
      ({ name, history, format }) =>
        ({
          title: name,
          kind: "number",
          cell: (bin: number) => format(history[bin] ?? 0),
        }) as const,
    ),
  ];
  return (
    <Table label="The last hour" columns={columns} rows={[...rates.fired.keys()].toReversed()} />
  );
}
