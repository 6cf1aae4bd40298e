/** Chart legends, and tables that present a chart's data as text. */
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import type { Timeline } from "../api/timeline-pages.ts";
import { here, replace } from "../state/address.ts";
import { count, rate, sum } from "../text/figures.ts";
import { rateIn } from "../text/rate-scale.ts";
import { chosenAxis, kindNames, kinds } from "./axis.tsx";
import { Choice } from "./button.tsx";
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
    replace(here({ axis: scale === "log" ? undefined : scale }));
  return (
    <>
      <Legend marks={kindNames} />
      <Choice label="Time axis" options={options} value={chosenAxis().scale} onChange={choose} />
    </>
  );
}

/** A collapsible table view of a chart. Its content is rendered only while it is expanded. */
export function AsTable({ children }: { readonly children: () => ComponentChildren }) {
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
    ...kinds.map(
      (kind) =>
        ({ title: kindNames[kind], kind: "number", cell: (bin: Bin) => count(bin[kind]) }) as const,
    ),
    {
      title: "Rate",
      kind: "number",
      cell: (bin) => rate(rateIn(bin, sum(kinds.map((kind) => bin[kind])))),
    },
  ];
  const rows = () => bins.filter((bin) => kinds.some((kind) => bin[kind] > 0));
  return (
    <AsTable>{() => <Table label="Events by time" columns={columns} rows={rows()} />}</AsTable>
  );
}
