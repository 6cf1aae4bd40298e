/** The page of a single event, with its state, history, payload and actions. */
import { callApi, urlOf } from "../../api/call.ts";
import type { EventHistory, EventLife } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Code, PropertyList, PageHeading, PollResult, Section } from "../../parts/layout.tsx";
import { Time } from "../../parts/time.tsx";
import { ValueViewer } from "../../parts/value.tsx";
import { pageUrl, urlParam, replaceUrl } from "../../state/address.ts";
import { now, currentTime } from "../../state/clock.ts";
import { runWithNotice } from "../../state/notices.ts";
import { useApiPoll, usePoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { useShortcuts } from "../../state/shortcuts.ts";
import { copyToClipboard } from "../../state/copy-and-download.ts";
import { payloadOf } from "../../text/bytes.ts";
import { formatCount, plural } from "../../text/numbers.ts";
import { formatFilterLine } from "../../text/filter-line.ts";
import { BATCH_TAG, isWorkflowGroup, workflowOfTopic } from "../../text/job-names.ts";
import { quoteShellArg } from "../../text/quoting.ts";
import { Output } from "../jobs/output.tsx";
import { RecentAuditEntries } from "../server/changes.tsx";
import { BatchSection } from "./batch.tsx";
import { EventActionButtons } from "./change-events.tsx";
import { EventLanes, EventHistoryTable } from "./event-lanes.tsx";
import { JobResult } from "./job-result.tsx";
import { describeEventState } from "./lifecycle.ts";
import { MissingEvent } from "./missing-event.tsx";
import { adjacentEvent } from "./neighbours.ts";
import { copyLink } from "./time-range.tsx";
import { useEffect } from "preact/hooks";

type Life = EventLife | EventHistory;

export function EventPage() {
  const [topic = "", id = ""] = [urlParam("topic"), urlParam("id")];
  const poll = usePoll(
    ["life", topic, id],
    async (signal) => (await callApi("getEvent", { topic, id, history: true }, signal)) as Life,
  );
  const { value: life, error } = poll;
  const isOverdue = life?.state === "pending" && (life.dueAt ?? 0) <= currentTime.value;
  useEffect(() => void (isOverdue && poll.refresh()), [isOverdue]);
  const steps = (
    [
      ["j", "next event", 1],
      ["k", "previous event", -1],
    ] as const
  ).flatMap(([key, label, step]) => {
    const other = adjacentEvent({ topic, id }, step);
    return other
      ? [
          {
            key,
            label,
            run: () => replaceUrl(pageUrl("event", { topic: other.topic, id: other.id })),
          },
        ]
      : [];
  });
  useShortcuts(steps);
  const workflow = hasPermission("getWorkflowRun") && workflowOfTopic(topic);
  return (
    <>
      <p class="crumbs">
        <a href={pageUrl("topic", { topic })}>{topic}</a> / event
      </p>
      <PageHeading title={<span class="mono">{id}</span>} name={id}>
        {workflow && <a href={pageUrl("run", { workflow, id })}>Workflow run</a>}
        <Button shortcut={["c", "copy link"]} onClick={() => copyLink()}>
          Copy link
        </Button>
        {life && !error && <Actions life={life} />}
      </PageHeading>
      {error?.code === "NOT_FOUND" ? (
        <MissingEvent topic={topic} id={id} />
      ) : (
        <PollResult poll={poll}>{(value) => <Details life={value} />}</PollResult>
      )}
    </>
  );
}

function Actions({ life }: { readonly life: Life }) {
  const { topic, id, state, groups } = life;
  // A run is retried on its own page, which asks for confirmation if the retry needs force.
  const dead = hasPermission("redriveDeadLetters")
    ? groups.filter((each) => each.state === "dead" && !isWorkflowGroup(topic, each.group))
    : [];
  const again = (group: string): Promise<void> =>
    runWithNotice(
      callApi("redriveDeadLetters", { topic, body: { group, ids: [id] } }),
      `${id} will be delivered to ${group} again`,
    );
  const isUnfinished = [state, ...groups.map((each) => each.state)].some((each) =>
    /^(?:pending|ready|retrying|running)$/.test(each),
  );
  return (
    <>
      {"meta" in life && hasPermission("payloads") && (
        <Button onClick={() => copyToClipboard(asCurl(life), "Command")}>Copy as curl</Button>
      )}
      {isUnfinished && <EventActionButtons chosen={{ topic, ids: [id] }} />}
      {dead.map(({ group }, at) => (
        <Button
          kind="primary"
          shortcut={at === 0 ? ["r", "deliver again"] : undefined}
          onClick={() => again(group)}
        >
          Deliver again to {group}
        </Button>
      ))}
    </>
  );
}

/** Returns a curl command that publishes a copy of the event, due immediately. */
function asCurl({ topic, id, payload, payloadBase64, meta }: EventLife): string {
  const body = JSON.stringify({ id: `${id}-${now()}`, payload, payloadBase64, meta });
  const { href } = urlOf("publishEvent", { topic, body: { id } });
  const type = "-H 'content-type: application/json'";
  return `curl ${quoteShellArg(href)} ${type} --data-raw ${quoteShellArg(body)}`;
}

function Details({ life }: { readonly life: Life }) {
  const batch = "meta" in life ? life.meta[BATCH_TAG] : undefined;
  return (
    <>
      <State life={life} />
      <EventLanes life={life} />
      <div class="columns">
        <div>
          {"meta" in life && hasPermission("payloads") && (
            <ValueViewer title="Payload" name={life.id} value={payloadOf(life)} />
          )}
          {hasPermission("payloads") && <JobResult topic={life.topic} id={life.id} />}
          <Output topic={life.topic} id={life.id} state={life.state} />
          <EventHistoryTable notes={life.history} />
        </div>
        <div>
          <LastError life={life} />
          {"meta" in life && <About life={life} />}
          <RecentAuditEntries topic={life.topic} id={life.id} />
        </div>
      </div>
      {batch && <BatchSection id={batch} title={`Batch ${batch}`} />}
    </>
  );
}

function State({ life }: { readonly life: Life }) {
  const [first, ...rest] = describeEventState(life, currentTime.value);
  const isBad = life.groups.some(({ state }) => state === "dead" || state === "retrying");
  return (
    <p class="state">
      <b class={isBad ? "bad" : undefined}>{first}</b> {rest.join(" ")}
    </p>
  );
}

function LastError({ life: { topic, groups } }: { readonly life: Life }) {
  const failed = groups.find(({ lastError }) => lastError !== undefined);
  const errors = useApiPoll("listDeadLetterErrors", { topic }, Infinity).value?.errors ?? [];
  if (failed?.lastError === undefined) return null;
  const { group, lastError, stack } = failed;
  const same = errors.find(
    (each) => each.group === group && hasParts(lastError, each.pattern.split("*")),
  );
  const aside = same && (
    <a href={pageUrl("dead-letters", { topic, group, pattern: same.pattern })}>
      {plural(same.count, "dead letter")} with this error
    </a>
  );
  return (
    <Section title="Last error" aside={aside}>
      <Code kind="error">{lastError}</Code>
      {stack !== undefined && <Code>{stack}</Code>}
    </Section>
  );
}

/** Returns whether `text` starts with the first part and contains all parts in order. */
function hasParts(text: string, parts: readonly string[]): boolean {
  let at = 0;
  return (
    text.startsWith(parts[0] ?? "") && parts.every((part) => (at = text.indexOf(part, at)) >= 0)
  );
}

function About({ life }: { readonly life: EventLife }) {
  const tags = Object.entries(life.meta).map(([name, value]) => {
    const filter = formatFilterLine({ meta: { [name]: value } });
    return (
      <a href={pageUrl("search", { filter })}>
        {name}={value}
      </a>
    );
  });
  return (
    <Section title="Details">
      <PropertyList
        facts={[
          ["Due", <Time at={life.dueAt ?? life.at} />],
          ["Published", <Time at={life.createdAt} />],
          ["Tags", tags.length > 0 && <span class="tags">{tags}</span>],
          ["Priority", life.priority],
          ["Partition, offset", `${life.partition}, ${formatCount(life.offset)}`],
        ]}
      />
    </Section>
  );
}
