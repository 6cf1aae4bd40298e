/** The page of a single group, with its lag, a diagnosis and its workers. */
import { callApi } from "../../api/call.ts";
import type { Group } from "../../api/schemas.ts";
import { ToggleGroup } from "../../parts/button.tsx";
import {
  Code,
  EmptyState,
  PropertyList,
  PageHeading,
  PollResult,
  Section,
} from "../../parts/layout.tsx";
import { lazy } from "../../parts/lazy.tsx";
import { CollapsibleTable } from "../../parts/legend.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Age, RelativeTime, Time } from "../../parts/time.tsx";
import { currentUrlWith, pageUrl, urlParam, replaceUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { useApiPoll, usePoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatCount, formatDuration } from "../../text/numbers.ts";
import { parseDuration } from "../../text/parse-time.ts";
import { useRates } from "../overview/metrics.tsx";
import { RecentAuditEntries } from "../server/changes.tsx";
import { ActiveTasks } from "../server/tasks.tsx";
import { BlockedKeys } from "./blocked-keys.tsx";
import { blocksKeys, explainBacklog } from "./diagnosis.ts";
import { GroupActions } from "./group-actions.tsx";
import { groupColumns } from "./groups.tsx";
import { useGroups } from "./group-rates.ts";
import type { GroupWithRates } from "./group-rates.ts";
import { Stalls } from "../server/stalls.tsx";

const Chart = lazy(async () => (await import("../../parts/chart.tsx")).Chart);

interface Props {
  readonly group: GroupWithRates;
}

export function GroupPage() {
  const [topic = "", name = ""] = [urlParam("topic"), urlParam("group")];
  const poll = useGroups(topic);
  const group = poll.value?.find((each) => each.group === name);
  return (
    <>
      <p class="crumbs">
        <a href={pageUrl("topic", { topic })}>{topic}</a> / group
      </p>
      <PageHeading
        title={
          <>
            {name} {group?.paused && <span class="badge">paused</span>}
          </>
        }
        name={name}
      >
        {group && <GroupActions group={group} />}
      </PageHeading>
      <PollResult poll={poll}>
        {() =>
          group ? (
            <Details group={group} />
          ) : (
            <EmptyState>
              {topic} has no such group. <a href={pageUrl("groups")}>All groups</a>
            </EmptyState>
          )
        }
      </PollResult>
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
        <Diagnosis group={group} />
      </div>
      <div class="columns wide-first">
        <div>
          <Section title="Workers">
            {members.length > 0 ? (
              <Table label="Workers" columns={memberColumns} rows={members} />
            ) : (
              <EmptyState>No workers are connected.</EmptyState>
            )}
          </Section>
          {blocksKeys(group.limits) && hasPermission("listBlockedKeys") && (
            <BlockedKeys topic={group.topic} group={group.group} />
          )}
          <RecentAuditEntries topic={group.topic} group={group.group} />
        </div>
        <Section title="By partition">
          <Partitions group={group} />
        </Section>
      </div>
    </>
  );
}

function AgeChart({ topic, group }: Pick<Group, "topic" | "group">) {
  const span = urlParam("last") ?? "1h";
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
        <ToggleGroup<string>
          label="Period"
          options={options}
          value={span}
          onChange={(last) => replaceUrl(currentUrlWith({ last }))}
        />
      }
    >
      <PollResult poll={poll}>
        {({ from, stepMs, age }) => {
          const times = age.map((_, bin) => from + (bin + 1) * stepMs);
          const format = (seconds: number): string =>
            seconds === 0 ? "0" : formatDuration(seconds * 1000);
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
              <CollapsibleTable>
                {() => (
                  <Table label={title} columns={columns} rows={[...age.keys()].toReversed()} />
                )}
              </CollapsibleTable>
            </>
          );
        }}
      </PollResult>
    </Section>
  );
}

function Diagnosis({ group }: Props) {
  const { topic, pace, isTopicPaused, limits } = group;
  const error = useLastError(group);
  const webhook = useApiPoll("listWebhooks", {}, 10_000).value?.webhooks.find(
    (each) => each.topic === topic && each.group === group.group,
  );
  const rate = (of: typeof limits.rate): string | undefined =>
    of && `${formatCount(of.events)} in ${formatDuration(of.perMs)}`;
  const told = (of: Pick<typeof limits, "concurrency" | "rate">): string =>
    [of.concurrency && `${formatCount(of.concurrency)} at a time`, rate(of.rate)]
      .filter(Boolean)
      .join(", ");
  const onDead = blocksKeys(limits) ? "a dead letter blocks its key" : "dead letters are skipped";
  return (
    <Section title="Diagnosis">
      <p class="state">
        {webhook !== undefined && webhook.status !== "running"
          ? `Its webhook is ${webhook.status}.`
          : explainBacklog({ group, pace, now: now(), isTopicPaused, error })}
      </p>
      <Stalls />
      {error !== undefined && !!pace?.failed && <Code kind="error">{error}</Code>}
      <PropertyList
        facts={[
          ["Last ack", <RelativeTime at={group.lastAckAt} />],
          ["Running", formatCount(group.out ?? 0)],
          ["To be retried", formatCount(group.retrying ?? 0)],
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
function useLastError({ topic, group, retrying, dead, pace }: GroupWithRates): string | undefined {
  const load = async (signal: AbortSignal): Promise<{ readonly error: string | undefined }> => {
    const one = { topic, group, limit: 1, payloadBytesMax: 0 };
    const [event] = retrying
      ? (await callApi("searchEvents", { ...one, state: "retrying" }, signal)).items
      : [];
    if (event === undefined)
      return {
        error: dead
          ? (await callApi("searchDeadLetters", one, signal)).items[0]?.lastError
          : undefined,
      };
    const life = await callApi("getEvent", { topic, id: event.id, history: true }, signal);
    return {
      error:
        "groups" in life ? life.groups.find((each) => each.group === group)?.lastError : undefined,
    };
  };
  return usePoll(
    ["last error", topic, group],
    pace?.failed && hasPermission("searchEvents") ? load : undefined,
    10_000,
  ).value?.error;
}

const memberColumns: readonly Column<NonNullable<Group["members"]>[number]>[] = [
  { title: "Connection", kind: "wide", cell: ({ address, id }) => <code>{address ?? id}</code> },
  { title: "Protocol", cell: ({ protocol }) => protocol },
  {
    title: "In flight",
    kind: "number",
    cell: ({ out, credits }) => `${formatCount(out)} of ${formatCount(out + credits)}`,
  },
  { title: "Last ack", kind: "number", cell: ({ lastAckAt }) => <RelativeTime at={lastAckAt} /> },
];

function Partitions({ group: { lag, oldestDueAts } }: Props) {
  const columns: readonly Column<string>[] = [
    { title: "Partition", cell: (partition) => partition },
    { title: "Unfinished", kind: "number", cell: (partition) => formatCount(lag[partition] ?? 0) },
    {
      title: "Oldest",
      kind: "number",
      cell: (partition) => <Age at={oldestDueAts?.[partition]} />,
    },
  ];
  return <Table label="Partitions" columns={columns} rows={Object.keys(lag)} />;
}
