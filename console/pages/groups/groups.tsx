/** The list of consumer groups, with the lag and the estimated catch-up time of each. */
import { serverUrl } from "../../api/request.ts";
import { FilterInput, matchesFilterText } from "../../parts/fields.tsx";
import { Code, EmptyState, PageHeading, PollResult } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Age, NoValue } from "../../parts/time.tsx";
import { pageUrl, urlParam } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { formatApproximate, formatCount, plural } from "../../text/numbers.ts";
import { quoteShellArg } from "../../text/quoting.ts";
import { LATE_MS, formatCatchUpTime } from "./diagnosis.ts";
import { groupKeyOf, useGroups } from "./group-rates.ts";
import type { GroupWithRates } from "./group-rates.ts";

const PARTITIONS_DRAWN = 16;

function isLate({ oldestDueAt = Infinity }: GroupWithRates): boolean {
  return now() - oldestDueAt > LATE_MS;
}

export const groupColumns: readonly Column<GroupWithRates>[] = [
  { title: "Waiting", kind: "number", cell: ({ waiting = 0 }) => formatCount(waiting) },
  { title: "Oldest", kind: "number", cell: ({ oldestDueAt }) => <Age at={oldestDueAt} /> },
  {
    title: "Incoming",
    kind: "number",
    cell: ({ pace }) => (pace ? `${formatApproximate(pace.fired)}/s` : "…"),
  },
  {
    title: "Done",
    kind: "number",
    cell: ({ pace }) => (pace ? `${formatApproximate(pace.acknowledged)}/s` : "…"),
  },
  {
    title: "Catch-up time",
    kind: "number",
    cell: (group) => (
      <span class={isLate(group) ? "bad" : "dim"}>
        {formatCatchUpTime(group, group.pace, now())}
      </span>
    ),
  },
  { title: "Workers", kind: "number", cell: ({ memberCount = 0 }) => formatCount(memberCount) },
  {
    title: "Dead",
    kind: "number",
    cell: ({ topic, group, dead = 0 }) =>
      dead === 0 ? (
        <NoValue />
      ) : (
        <a class="bad" href={pageUrl("dead-letters", { topic, group })}>
          {formatCount(dead)}
        </a>
      ),
  },
];

const columns: readonly Column<GroupWithRates>[] = [
  {
    title: "Group",
    cell: ({ topic, group, paused }) => (
      <>
        <a class="name" href={pageUrl("group", { topic, group })}>
          {group}
        </a>{" "}
        {paused && <span class="badge">paused</span>}
      </>
    ),
  },
  { title: "Topic", kind: "wide", cell: ({ topic }) => topic },
  ...groupColumns,
  {
    title: "By partition",
    isSpare: true,
    cell: ({ lag }) => <Partitions lags={Object.values(lag)} />,
  },
];

export function Groups() {
  const { value: groups } = useGroups(undefined);
  const late = groups?.filter(isLate).length ?? 0;
  const title = !groups?.length
    ? "Groups"
    : late === 0
      ? "No group is a minute behind"
      : `${plural(late, "group is", "groups are")} behind`;
  return (
    <>
      <PageHeading title={title} name="Groups" />
      <FilterInput label="Find a group" name="name" />
      <GroupTable topic={undefined} />
    </>
  );
}

export function GroupTable({ topic }: { readonly topic: string | undefined }) {
  return (
    <PollResult poll={useGroups(topic)}>
      {(groups) => {
        if (groups.length === 0) return <FirstWorker topic={topic ?? "mail"} />;
        const rows = groups
          .filter((each) => matchesFilterText(urlParam("name"), each.group, each.topic))
          .sort((a, b) => Number(isLate(b)) - Number(isLate(a)));
        return rows.length === 0 ? (
          <EmptyState>No group name matches.</EmptyState>
        ) : (
          <Table label="Groups" columns={columns} rows={rows} keyOf={groupKeyOf} />
        );
      }}
    </PollResult>
  );
}

function Partitions({ lags }: { readonly lags: readonly number[] }) {
  const most = Math.max(...lags, 10);
  const shown =
    lags.length > PARTITIONS_DRAWN
      ? lags.toSorted((a, b) => b - a).slice(0, PARTITIONS_DRAWN)
      : lags;
  return (
    <svg width={shown.length * 9} height="16" role="img" aria-label={shown.join(", ")}>
      {shown.map((lag, at) => {
        const height = Math.max((lag / most) * 16, 1);
        return (
          <rect
            class={lag > 0 ? "waiting" : "done"}
            x={at * 9}
            y={16 - height}
            width="7"
            height={height}
          />
        );
      })}
    </svg>
  );
}

function FirstWorker({ topic }: { readonly topic: string }) {
  const program = [
    'import { connect } from "cronosdb";',
    "",
    `const db = await connect("${location.hostname}:9000");`,
    `db.events.work({ topic: ${JSON.stringify(topic)}, group: "workers" }, async (event) => {`,
    "  console.log(event.id);",
    "});",
  ];
  const { href } = serverUrl(`/api/v1/topics/${encodeURIComponent(topic)}/subscribe?group=workers`);
  return (
    <EmptyState>
      <p>A group is created when its first worker subscribes, in TypeScript or over HTTP:</p>
      <Code>{program.join("\n")}</Code>
      <Code>{`curl -N ${quoteShellArg(href)}`}</Code>
    </EmptyState>
  );
}
