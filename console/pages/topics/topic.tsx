/** The page of a single topic, with its timeline and tabs for events, groups and settings. */
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { callApi } from "../../api/call.ts";
import type { Topic } from "../../api/schemas.ts";
import { chosenAxis, TimelineLane, AxisTicks, useTimeline } from "../../parts/axis.tsx";
import { Button } from "../../parts/button.tsx";
import { PageHeading, PollResult, Tabs } from "../../parts/layout.tsx";
import { AxisLegend, BinsTable } from "../../parts/legend.tsx";
import { RelativeTime } from "../../parts/time.tsx";
import { currentUrlWith, pageUrl, urlParam, replaceUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { runWithNotice } from "../../state/notices.ts";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { DeadLetterErrors } from "../dead-letters/dead-letters.tsx";
import { isHeldDueTime } from "../../text/times.ts";
import { EventList } from "../events/event-list.tsx";
import { PublishButton } from "../events/publish.tsx";
import { selectedTimeRange } from "../events/time-range.tsx";
import { GroupTable } from "../groups/groups.tsx";
import { ScheduleList } from "../schedules/schedules.tsx";
import { ActiveTasks } from "../server/tasks.tsx";
import { LiveFeed } from "./live-feed.tsx";
import { Settings } from "./settings.tsx";

export function TopicPage() {
  const name = urlParam("topic") ?? "";
  const poll = useApiPoll("getTopic", { topic: name });
  const paused = poll.value?.paused;
  const pause = (): Promise<void> =>
    paused
      ? runWithNotice(callApi("resumeTopic", { topic: name }), `Resumed delivery of ${name}`)
      : runWithNotice(callApi("pauseTopic", { topic: name }), `Paused delivery of ${name}`);
  return (
    <>
      <PageHeading
        title={
          <>
            {name} {paused && <span class="badge">paused</span>}
          </>
        }
        name={name}
      >
        {poll.value && hasPermission("pauseTopic") && (
          <Button onClick={pause}>{paused ? "Resume delivery" : "Pause delivery"}</Button>
        )}
        <PublishButton topic={name} />
      </PageHeading>
      <PollResult poll={poll}>{(topic) => <TopicTabs key={name} topic={topic} />}</PollResult>
    </>
  );
}

function TopicTabs({ topic }: { readonly topic: Topic }) {
  const { topic: name, pending, waiting, out, dead, groups, nextDueAt } = topic;
  const next =
    nextDueAt === undefined || isHeldDueTime(nextDueAt) ? undefined : (
      <>
        {" "}
        The next one is due <RelativeTime at={nextDueAt} />.
      </>
    );
  const events = (state: string | undefined, empty: ComponentChildren) => () => (
    <>
      <TopicAxis topic={name} />
      <EventList topic={name} state={state} empty={empty} />
    </>
  );
  const tabs = [
    ["due", "Due later", pending, events("pending", <LastEvent topic={name} />)],
    ["waiting", "Waiting", waiting, events("waiting", <>No events are waiting.{next}</>)],
    ["out", "Running", out, events("running", "No events are running.")],
    ["dead", "Dead letters", dead, () => <DeadLetterErrors topic={name} />],
    ["all", "History", undefined, events(undefined, "No event is stored.")],
    ["live", "Live", undefined, () => <LiveFeed topic={name} />],
    ["groups", "Groups", groups, () => <GroupTable topic={name} />],
    ["schedules", "Schedules", undefined, () => <ScheduleList topic={name} />],
    ["settings", "Settings", undefined, () => <Settings topic={topic} />],
  ] as const;
  // The default tab is chosen once, so that it does not switch while the user is reading.
  const first = useMemo(() => (pending === 0 && waiting ? "waiting" : "due"), []);
  const [openKey, , , content] =
    tabs.find(([key]) => key === (urlParam("tab") ?? first)) ?? tabs[0];
  const kept = { topic: name, filter: urlParam("filter"), axis: urlParam("axis") };
  const shown = tabs.filter(([key]) => key !== "live" || hasPermission("watchTopic"));
  return (
    <>
      <Tabs
        label="Views of the topic"
        tabs={shown.map(([key, title, figure]) => {
          return {
            title,
            figure,
            isOpen: key === openKey,
            href: pageUrl("topic", { ...kept, tab: key }),
          };
        })}
      />
      <ActiveTasks topic={name} />
      {content()}
    </>
  );
}

function TopicAxis({ topic }: { readonly topic: string }) {
  const axis = chosenAxis();
  const { value: timeline } = useTimeline(axis, { topic });
  const { from, to } = selectedTimeRange();
  const selected =
    (from ?? to) === undefined ? undefined : { from: from ?? 0, to: to ?? now() + axis.to };
  const onSelect = (span: { readonly from: number; readonly to: number }): void => {
    const isPast = span.from < now() && urlParam("tab") === undefined;
    replaceUrl(currentUrlWith({ ...span, tab: isPast ? "all" : urlParam("tab") }));
  };
  return (
    <section aria-label="Timeline">
      <AxisTicks axis={axis} hasScale />
      <TimelineLane
        axis={axis}
        bins={timeline?.bins ?? []}
        counts={timeline?.topics[0]}
        height={104}
        selected={selected}
        onSelect={onSelect}
      />
      {timeline?.complete === false && <p class="dim">The server is still counting.</p>}
      <div class="under-axis">
        <BinsTable bins={timeline?.bins ?? []} />
        <div class="actions">
          <AxisLegend />
        </div>
      </div>
    </section>
  );
}

function LastEvent({ topic }: { readonly topic: string }) {
  const last = useApiPoll(
    "searchEvents",
    { topic, order: "newest", limit: 1, payloadBytesMax: 0 },
    Infinity,
  ).value?.items[0];
  return (
    <>
      Nothing is due later.
      {last && (
        <>
          {" "}
          Last event:{" "}
          <a href={pageUrl("event", { topic, id: last.id })}>
            <RelativeTime at={last.dueAt} />
          </a>
        </>
      )}
    </>
  );
}
