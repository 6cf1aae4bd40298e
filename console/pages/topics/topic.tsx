/** The page of a single topic, with its timeline and tabs for events, groups and settings. */
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { call } from "../../api/call.ts";
import type { Topic } from "../../api/schemas.ts";
import { chosenAxis, Lane, Ticks, useTimeline } from "../../parts/axis.tsx";
import { Button } from "../../parts/button.tsx";
import { Head, Loaded, Tabs } from "../../parts/layout.tsx";
import { AxisLegend, BinsTable } from "../../parts/legend.tsx";
import { Distance } from "../../parts/time.tsx";
import { here, link, param, replace } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { act } from "../../state/notices.ts";
import { useAnswer } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { DeadErrors } from "../dead-letters/dead-letters.tsx";
import { isHeld } from "../../text/times.ts";
import { EventList } from "../events/event-list.tsx";
import { PublishButton } from "../events/publish.tsx";
import { chosenSpan } from "../events/time-range.tsx";
import { GroupTable } from "../groups/groups.tsx";
import { ScheduleList } from "../schedules/schedules.tsx";
import { ActiveTasks } from "../server/tasks.tsx";
import { LiveFeed } from "./live-feed.tsx";
import { Settings } from "./settings.tsx";

export function TopicPage() {
  const name = param("topic") ?? "";
  const poll = useAnswer("getTopic", { topic: name });
  const paused = poll.value?.paused;
  const pause = (): Promise<void> =>
    paused
      ? act(call("resumeTopic", { topic: name }), `Resumed delivery of ${name}`)
      : act(call("pauseTopic", { topic: name }), `Paused delivery of ${name}`);
  return (
    <>
      <Head
        title={
          <>
            {name} {paused && <span class="badge">paused</span>}
          </>
        }
        name={name}
      >
        {poll.value && may("pauseTopic") && (
          <Button onClick={pause}>{paused ? "Resume delivery" : "Pause delivery"}</Button>
        )}
        <PublishButton topic={name} />
      </Head>
      <Loaded poll={poll}>{(topic) => <TopicTabs key={name} topic={topic} />}</Loaded>
    </>
  );
}

function TopicTabs({ topic }: { readonly topic: Topic }) {
  const { topic: name, pending, waiting, out, dead, groups, nextDueAt } = topic;
  const next =
    nextDueAt === undefined || isHeld(nextDueAt) ? undefined : (
      <>
        {" "}
        The next one is due <Distance at={nextDueAt} />.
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
    ["dead", "Dead letters", dead, () => <DeadErrors topic={name} />],
    ["all", "History", undefined, events(undefined, "No event is stored.")],
    ["live", "Live", undefined, () => <LiveFeed topic={name} />],
    ["groups", "Groups", groups, () => <GroupTable topic={name} />],
    ["schedules", "Schedules", undefined, () => <ScheduleList topic={name} />],
    ["settings", "Settings", undefined, () => <Settings topic={topic} />],
  ] as const;
  // The default tab is chosen once, so that it does not switch while the user is reading.
  const first = useMemo(() => (pending === 0 && waiting ? "waiting" : "due"), []);
  const [openKey, , , content] = tabs.find(([key]) => key === (param("tab") ?? first)) ?? tabs[0];
  const kept = { topic: name, filter: param("filter"), axis: param("axis") };
  const shown = tabs.filter(([key]) => key !== "live" || may("watchTopic"));
  return (
    <>
      <Tabs
        label="Views of the topic"
        tabs={shown.map(([key, title, figure]) => {
          return {
            title,
            figure,
            isOpen: key === openKey,
            href: link("topic", { ...kept, tab: key }),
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
  const { from, to } = chosenSpan();
  const selected =
    (from ?? to) === undefined ? undefined : { from: from ?? 0, to: to ?? now() + axis.to };
  const onSelect = (span: { readonly from: number; readonly to: number }): void => {
    const isPast = span.from < now() && param("tab") === undefined;
    replace(here({ ...span, tab: isPast ? "all" : param("tab") }));
  };
  return (
    <section aria-label="Timeline">
      <Ticks axis={axis} hasScale />
      <Lane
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
  const last = useAnswer(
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
          <a href={link("event", { topic, id: last.id })}>
            <Distance at={last.dueAt} />
          </a>
        </>
      )}
    </>
  );
}
