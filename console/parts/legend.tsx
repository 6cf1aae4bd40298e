/** Chart legends, and tables that present a chart's data as text. */
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import type { Timeline } from "../api/timeline-pages.ts";
import { currentUrlWith, replaceUrl } from "../state/address.ts";
import { formatCount, formatRate, sum } from "../text/numbers.ts";
import { ratePerSecond } from "../text/rate-scale.ts";
import { chosenAxis, timelineStateLabels, timelineStates } from "./axis.tsx";
import { ToggleGroup } from "./button.tsx";
import { Table } from "./table.tsx";
import type { Column } from "./table.tsx";
import { Time } from "./time.tsx";

/** Renders a legend. `marks` maps each CSS class to its label. */
export function Legend({ marks }: { readonly marks: Readonly<Record<string, string>> }) {
  return (
    <ul class="legend">
      {Object.entries(marks).map(([kind, words]) => (
        <li>
          <svg width="10" height="10" aria-hidden="true">
            <rect
              class={kind}
              x="1"
              y="1"
              width="8"
              height="8"
              rx={kind.startsWith("run ") ? 4 : 0}
            />
          </svg>
          {words}
        </li>
      ))}
    </ul>
  );
}

export function AxisLegend() {
  const options = [
    ["log", "Log"],
    ["linear", "Linear"],
  ] as const;
  const choose = (scale: string): void =>
    replaceUrl(currentUrlWith({ axis: scale === "log" ? undefined : scale }));
  return (
    <>
      <Legend marks={timelineStateLabels} />
      <ToggleGroup
        label="Time axis"
        options={options}
        value={chosenAxis().scale}
        onChange={choose}
      />
    </>
  );
}

/** A collapsible table view of a chart. Its content is rendered only while it is expanded. */
export function CollapsibleTable({ children }: { readonly children: () => ComponentChildren }) {
  const isOpen = useSignal(false);
  return (
    <details onToggle={(event) => (isOpen.value = event.currentTarget.open)}>
      <summary>As a table</summary>
      {isOpen.value && children()}
    </details>
  );
}

type Bin = Timeline["bins"][number];

export function BinsTable({ bins }: { readonly bins: readonly Bin[] }) {
  const columns: Column<Bin>[] = [
    { title: "From", cell: ({ from }) => <Time at={from} /> },
    { title: "To", cell: ({ to }) => <Time at={to} /> },
    ...timelineStates.map(
      (kind) =>
        ({
          title: timelineStateLabels[kind],
          kind: "number",
          cell: (bin: Bin) => formatCount(bin[kind]),
        }) as const,
    ),
    {
      title: "Rate",
      kind: "number",
      cell: (bin) => formatRate(ratePerSecond(bin, sum(timelineStates.map((kind) => bin[kind])))),
    },
  ];
  const rows = () => bins.filter((bin) => timelineStates.some((kind) => bin[kind] > 0));
  return (
    <CollapsibleTable>
      {() => <Table label="Events by time" columns={columns} rows={rows()} />}
    </CollapsibleTable>
  );
}
