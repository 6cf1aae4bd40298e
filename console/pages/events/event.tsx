/** The page of a single event, with its state, history, payload and actions. */
import { call, urlOf } from "../../api/call.ts";
import type { EventHistory, EventLife } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Code, Facts, Head, Loaded, Section } from "../../parts/layout.tsx";
import { Time } from "../../parts/time.tsx";
import { Value } from "../../parts/value.tsx";
import { link, param, replace } from "../../state/address.ts";
import { now, tick } from "../../state/clock.ts";
import { act } from "../../state/notices.ts";
import { useAnswer, usePoll } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { useShortcuts } from "../../state/shortcuts.ts";
import { copy } from "../../state/take-away.ts";
import { payloadOf } from "../../text/bytes.ts";
import { count, plural } from "../../text/figures.ts";
import { filterLine } from "../../text/filter-line.ts";
import { BATCH_TAG, workflowOfTopic } from "../../text/job-names.ts";
import { shellWord } from "../../text/quoting.ts";
import { Changes } from "../server/changes.tsx";
import { BatchSection } from "./batch.tsx";
import { ChangeButtons } from "./change-events.tsx";
import { EventLanes, Notes } from "./event-lanes.tsx";
import { JobResult } from "./job-result.tsx";
import { sentences } from "./life.ts";
import { MissingEvent } from "./missing-event.tsx";
import { neighbour } from "./neighbours.ts";
import { copyLink } from "./time-range.tsx";
import { useEffect } from "preact/hooks";

type Life = EventLife | EventHistory;

export function EventPage() {
  const [topic = "", id = ""] = [param("topic"), param("id")];
  const poll = usePoll(
    ["life", topic, id],
    async (signal) => (await call("getEvent", { topic, id, history: true }, signal)) as Life,
  );
  const { value: life, error } = poll;
  const isOverdue = life?.state === "pending" && (life.dueAt ?? 0) <= tick.value;
  useEffect(() => void (isOverdue && poll.refresh()), [isOverdue]);
  const steps = (
    [
      ["j", "next event", 1],
      ["k", "previous event", -1],
    ] as const
  ).flatMap(([key, label, step]) => {
    const other = neighbour({ topic, id }, step);
    return other
      ? [{ key, label, run: () => replace(link("event", { topic: other.topic, id: other.id })) }]
      : [];
  });
  useShortcuts(steps);
  const workflow = may("getWorkflowRun") && workflowOfTopic(topic);
  return (
    <>
      <p class="crumbs">
        <a href={link("topic", { topic })}>{topic}</a> / event
      </p>
      <Head title={<span class="mono">{id}</span>} name={id}>
        {workflow && <a href={link("run", { workflow, id })}>Workflow run</a>}
        <Button shortcut={["c", "copy link"]} onClick={() => copyLink()}>
          Copy link
        </Button>
        {life && !error && <Actions life={life} />}
      </Head>
      {error?.code === "NOT_FOUND" ? (
        <MissingEvent topic={topic} id={id} />
      ) : (
        <Loaded poll={poll}>{(value) => <Details life={value} />}</Loaded>
      )}
    </>
  );
}

function Actions({ life }: { readonly life: Life }) {
  const { topic, id, state, groups } = life;
  const dead = may("redriveDeadLetters") ? groups.filter((each) => each.state === "dead") : [];
  const again = (group: string): Promise<void> =>
    act(
      call("redriveDeadLetters", { topic, body: { group, ids: [id] } }),
      `${id} will be delivered to ${group} again`,
    );
  const isUnfinished = [state, ...groups.map((each) => each.state)].some((each) =>
    /^(?:pending|ready|retrying|running)$/.test(each),
  );
  return (
    <>
      {"meta" in life && may("payloads") && (
        <Button onClick={() => copy(asCurl(life), "Command")}>Copy as curl</Button>
      )}
      {isUnfinished && <ChangeButtons chosen={{ topic, ids: [id] }} />}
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
  return `curl ${shellWord(href)} ${type} --data-raw ${shellWord(body)}`;
}

function Details({ life }: { readonly life: Life }) {
  const batch = "meta" in life ? life.meta[BATCH_TAG] : undefined;
  return (
    <>
      <State life={life} />
      <EventLanes life={life} />
      <div class="columns">
        <div>
          {"meta" in life && may("payloads") && (
            <Value title="Payload" name={life.id} value={payloadOf(life)} />
          )}
          {may("payloads") && <JobResult topic={life.topic} id={life.id} />}
          <Notes notes={life.history} />
        </div>
        <div>
          <LastError life={life} />
          {"meta" in life && <About life={life} />}
          <Changes topic={life.topic} id={life.id} />
        </div>
      </div>
      {batch && <BatchSection id={batch} />}
    </>
  );
}

function State({ life }: { readonly life: Life }) {
  const [first, ...rest] = sentences(life, tick.value);
  const isBad = life.groups.some(({ state }) => state === "dead" || state === "retrying");
  return (
    <p class="state">
      <b class={isBad ? "bad" : undefined}>{first}</b> {rest.join(" ")}
    </p>
  );
}

function LastError({ life: { topic, groups } }: { readonly life: Life }) {
  const failed = groups.find(({ lastError }) => lastError !== undefined);
  const errors = useAnswer("listDeadLetterErrors", { topic }, Infinity).value?.errors ?? [];
  if (failed?.lastError === undefined) return null;
  const { group, lastError, stack } = failed;
  const same = errors.find(
    (each) => each.group === group && hasParts(lastError, each.pattern.split("*")),
  );
  const aside = same && (
    <a href={link("dead-letters", { topic, group, pattern: same.pattern })}>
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
    const filter = filterLine({ meta: { [name]: value } });
    return (
      <a href={link("search", { filter })}>
        {name}={value}
      </a>
    );
  });
  return (
    <Section title="Details">
      <Facts
        facts={[
          ["Due", <Time at={life.dueAt ?? life.at} />],
          ["Published", <Time at={life.createdAt} />],
          ["Tags", tags.length > 0 && <span class="tags">{tags}</span>],
          ["Priority", life.priority],
          ["Partition, offset", `${life.partition}, ${count(life.offset)}`],
        ]}
      />
    </Section>
  );
}
