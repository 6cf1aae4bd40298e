/** The list of consumer groups, with the lag and the estimated catch-up time of each. */
import { serverUrl } from "../../api/request.ts";
import { Filter, isFound } from "../../parts/fields.tsx";
import { Code, Empty, Head, Loaded } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Age, None } from "../../parts/time.tsx";
import { link, param } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { about, count, plural } from "../../text/figures.ts";
import { shellWord } from "../../text/quoting.ts";
import { LATE_MS, outlook } from "./diagnosis.ts";
import { keyOf, useGroups } from "./paces.ts";
import type { PacedGroup } from "./paces.ts";

const PARTITIONS_DRAWN = 16;

function isLate({ oldestDueAt = Infinity }: PacedGroup): boolean {
  return now() - oldestDueAt > LATE_MS;
}

export const groupColumns: readonly Column<PacedGroup>[] = [
  { title: "Waiting", kind: "number", cell: ({ waiting = 0 }) => count(waiting) },
  { title: "Oldest", kind: "number", cell: ({ oldestDueAt }) => <Age at={oldestDueAt} /> },
  {
    title: "Incoming",
    kind: "number",
    cell: ({ pace }) => (pace ? `${about(pace.fired)}/s` : "…"),
  },
  {
    title: "Done",
    kind: "number",
    cell: ({ pace }) => (pace ? `${about(pace.acknowledged)}/s` : "…"),
  },
  {
    title: "Catch-up time",
    kind: "number",
    cell: (group) => (
      <span class={isLate(group) ? "bad" : "dim"}>{outlook(group, group.pace, now())}</span>
    ),
  },
  { title: "Workers", kind: "number", cell: ({ memberCount = 0 }) => count(memberCount) },
  {
    title: "Dead",
    kind: "number",
    cell: ({ topic, group, dead = 0 }) =>
      dead === 0 ? (
        <None />
      ) : (
        <a class="bad" href={link("dead-letters", { topic, group })}>
          {count(dead)}
        </a>
      ),
  },
];

const columns: readonly Column<PacedGroup>[] = [
  {
    title: "Group",
    cell: ({ topic, group, paused }) => (
      <>
        <a class="name" href={link("group", { topic, group })}>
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
      <Head title={title} name="Groups" />
      <Filter label="Find a group" name="name" />
      <GroupTable topic={undefined} />
    </>
  );
}

export function GroupTable({ topic }: { readonly topic: string | undefined }) {
  return (
    <Loaded poll={useGroups(topic)}>
      {(groups) => {
        if (groups.length === 0) return <FirstWorker topic={topic ?? "mail"} />;
        const rows = groups
          .filter((each) => isFound(param("name"), each.group, each.topic))
          .sort((a, b) => Number(isLate(b)) - Number(isLate(a)));
        return rows.length === 0 ? (
          <Empty>No group name matches.</Empty>
        ) : (
          <Table label="Groups" columns={columns} rows={rows} keyOf={keyOf} />
        );
      }}
    </Loaded>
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
    <Empty>
      <p>A group is created when its first worker subscribes, in TypeScript or over HTTP:</p>
      <Code>{program.join("\n")}</Code>
      <Code>{`curl -N ${shellWord(href)}`}</Code>
    </Empty>
  );
}
