/** The page of a single group, with its lag, a diagnosis and its workers. */
import { call } from "../../api/call.ts";
import type { Group } from "../../api/schemas.ts";
import { Choice } from "../../parts/button.tsx";
import { Code, Empty, Facts, Head, Loaded, Section } from "../../parts/layout.tsx";
import { lazy } from "../../parts/lazy.tsx";
import { AsTable } from "../../parts/legend.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Age, Distance, Time } from "../../parts/time.tsx";
import { here, link, param, replace } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { useAnswer, usePoll } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { count, duration } from "../../text/figures.ts";
import { parseDuration } from "../../text/typed-times.ts";
import { useRates } from "../overview/figures.tsx";
import { Changes } from "../server/changes.tsx";
import { ActiveTasks } from "../server/tasks.tsx";
import { BlockedKeys } from "./blocked-keys.tsx";
import { blocksKeys, reason } from "./diagnosis.ts";
import { GroupActions } from "./group-actions.tsx";
import { groupColumns } from "./groups.tsx";
import { useGroups } from "./paces.ts";
import type { PacedGroup } from "./paces.ts";

const Chart = lazy(async () => (await import("../../parts/chart.tsx")).Chart);

interface Props {
  readonly group: PacedGroup;
}

export function GroupPage() {
  const [topic = "", name = ""] = [param("topic"), param("group")];
  const poll = useGroups(topic);
  const group = poll.value?.find((each) => each.group === name);
  return (
    <>
      <p class="crumbs">
        <a href={link("topic", { topic })}>{topic}</a> / group
      </p>
      <Head
        title={
          <>
            {name} {group?.paused && <span class="badge">paused</span>}
          </>
        }
        name={name}
      >
        {group && <GroupActions group={group} />}
      </Head>
      <Loaded poll={poll}>
        {() =>
          group ? (
            <Details group={group} />
          ) : (
            <Empty>
              {topic} has no such group. <a href={link("groups")}>All groups</a>
            </Empty>
          )
        }
      </Loaded>
    </>
  );
}

function Details({ group }: Props) {
  const members = group.members ?? [];
  return (
    <>
      <ActiveTasks topic={group.topic} />
      <dl class="figures">
        {groupColumns.map(({ title, cell }) => (
          <div>
            <dt>{title}</dt>
            <dd>{cell(group)}</dd>
          </div>
        ))}
      </dl>
      <div class="columns wide-first">
        <AgeChart topic={group.topic} group={group.group} />
        <Why group={group} />
      </div>
      <div class="columns wide-first">
        <div>
          <Section title="Workers">
            {members.length > 0 ? (
              <Table label="Workers" columns={memberColumns} rows={members} />
            ) : (
              <Empty>No workers are connected.</Empty>
            )}
          </Section>
          {blocksKeys(group.limits) && may("listBlockedKeys") && (
            <BlockedKeys topic={group.topic} group={group.group} />
          )}
          <Changes topic={group.topic} group={group.group} />
        </div>
        <Section title="By partition">
          <Partitions group={group} />
        </Section>
      </div>
    </>
  );
}

function AgeChart({ topic, group }: Pick<Group, "topic" | "group">) {
  const span = param("last") ?? "1h";
  const poll = useRates({ topic, group }, parseDuration(span));
  const options = [
    ["1h", "Hour"],
    ["1d", "Day"],
    ["7d", "Week"],
  ] as const;
  const title = "Age of the oldest waiting event";
  return (
    <Section
      title={title}
      aside={
        <Choice<string>
          label="Period"
          options={options}
          value={span}
          onChange={(last) => replace(here({ last }))}
        />
      }
    >
      <Loaded poll={poll}>
        {({ from, stepMs, age }) => {
          const times = age.map((_, bin) => from + (bin + 1) * stepMs);
          const format = (seconds: number): string =>
            seconds === 0 ? "0" : duration(seconds * 1000);
          const columns: readonly Column<number>[] = [
            { title: "Time", cell: (bin) => <Time at={times[bin]} /> },
            { title: "Age", kind: "number", cell: (bin) => format(age[bin] ?? 0) },
          ];
          return (
            <>
              <Chart
                label={title}
                lines={[{ label: "Age", times, values: age }]}
                height={180}
                isDuration
              />
              <AsTable>
                {() => (
                  <Table label={title} columns={columns} rows={[...age.keys()].toReversed()} />
                )}
              </AsTable>
            </>
          );
        }}
      </Loaded>
    </Section>
  );
}

function Why({ group }: Props) {
  const { topic, pace, isTopicPaused, limits } = group;
  const error = useLastError(group);
  const webhook = useAnswer("listWebhooks", {}, 10_000).value?.webhooks.find(
    (each) => each.topic === topic && each.group === group.group,
  );
  const rate = (of: typeof limits.rate): string | undefined =>
    of && `${count(of.events)} in ${duration(of.perMs)}`;
  const told = (of: Pick<typeof limits, "concurrency" | "rate">): string =>
    [of.concurrency && `${count(of.concurrency)} at a time`, rate(of.rate)]
      .filter(Boolean)
      .join(", ");
  const onDead = blocksKeys(limits) ? "a dead letter blocks its key" : "dead letters are skipped";
  return (
    <Section title="Diagnosis">
      <p class="state">
        {webhook !== undefined && webhook.status !== "running"
          ? `Its webhook is ${webhook.status}.`
          : reason({ group, pace, now: now(), isTopicPaused, error })}
      </p>
      {error !== undefined && !!pace?.failed && <Code kind="error">{error}</Code>}
      <Facts
        facts={[
          ["Last ack", <Distance at={group.lastAckAt} />],
          ["Running", count(group.out ?? 0)],
          ["To be retried", count(group.retrying ?? 0)],
          ["Limits", told(limits)],
          [`For each ${limits.perKey?.tag}`, limits.perKey && told(limits.perKey)],
          ["Order", limits.perKey?.ordered && `strict for each ${limits.perKey.tag}; ${onDead}`],
          ["Webhook", webhook && `${webhook.url}, ${webhook.status}`],
          ["Webhook headers", webhook?.headerNames?.join(", ")],
        ]}
      />
    </Section>
  );
}

/** Returns the last error of an event that awaits a retry or, failing that, of a dead letter. */
function useLastError({ topic, group, retrying, dead, pace }: PacedGroup): string | undefined {
  const load = async (signal: AbortSignal): Promise<{ readonly error: string | undefined }> => {
    const one = { topic, group, limit: 1, payloadBytesMax: 0 };
    const [event] = retrying
      ? (await call("searchEvents", { ...one, state: "retrying" }, signal)).items
      : [];
    if (event === undefined)
      return {
        error: dead
          ? (await call("searchDeadLetters", one, signal)).items[0]?.lastError
          : undefined,
      };
    const life = await call("getEvent", { topic, id: event.id, history: true }, signal);
    return {
      error:
        "groups" in life ? life.groups.find((each) => each.group === group)?.lastError : undefined,
    };
  };
  return usePoll(
    ["last error", topic, group],
    pace?.failed && may("searchEvents") ? load : undefined,
    10_000,
  ).value?.error;
}

const memberColumns: readonly Column<NonNullable<Group["members"]>[number]>[] = [
  { title: "Connection", kind: "wide", cell: ({ address, id }) => <code>{address ?? id}</code> },
  { title: "Protocol", cell: ({ protocol }) => protocol },
  {
    title: "In flight",
    kind: "number",
    cell: ({ out, credits }) => `${count(out)} of ${count(out + credits)}`,
  },
  { title: "Last ack", kind: "number", cell: ({ lastAckAt }) => <Distance at={lastAckAt} /> },
];

function Partitions({ group: { lag, oldestDueAts } }: Props) {
  const columns: readonly Column<string>[] = [
    { title: "Partition", cell: (partition) => partition },
    { title: "Unfinished", kind: "number", cell: (partition) => count(lag[partition] ?? 0) },
    {
      title: "Oldest",
      kind: "number",
      cell: (partition) => <Age at={oldestDueAts?.[partition]} />,
    },
  ];
  return <Table label="Partitions" columns={columns} rows={Object.keys(lag)} />;
}
