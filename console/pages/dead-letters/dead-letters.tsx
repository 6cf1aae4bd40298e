/** The dead letters page. It groups them by error and shows when each first and last occurred. */
import { callApi } from "../../api/call.ts";
import type { ApiResponse } from "../../api/call.ts";
import type { DeadLetterError } from "../../api/schemas.ts";
import { taskPermission } from "../../api/tasks.ts";
import { Button, Select } from "../../parts/button.tsx";
import { openDialog } from "../../parts/dialog.tsx";
import { Code, EmptyState, PageHeading, PollResult, Section } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { RelativeTime, Time } from "../../parts/time.tsx";
import { currentUrlWith, pageUrl, currentPage, urlParam, replaceUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { usePages } from "../../state/paging.ts";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { copyToClipboard } from "../../state/copy-and-download.ts";
import { formatCount, plural, sum } from "../../text/numbers.ts";
import { DownloadButton } from "../events/download.tsx";
import { payloadColumn } from "../events/event-list.tsx";
import { lastEventList } from "../events/neighbours.ts";
import { useRates } from "../overview/metrics.tsx";
import { ActiveTasks } from "../server/tasks.tsx";
import { PurgeDialog, RetryDialog, ONGOING_ERROR_MS } from "./retry.tsx";

type Letter = ApiResponse<"searchDeadLetters">["items"][number];

export function DeadLetters() {
  const topic = urlParam("topic");
  const all = useApiPoll("listDeadLetterErrors", {}).value?.errors;
  const errors = all?.filter((each) => each.topic === (topic ?? each.topic)) ?? [];
  const names = [
    ...new Set([...(all ?? []).map((each) => each.topic), ...(topic ? [topic] : [])]),
  ].sort();
  const options = [["", "All topics"] as const, ...names.map((name) => [name, name] as const)];
  const letters = plural(sum(errors.map((each) => each.count)), "dead letter");
  const title =
    errors.length === 0 ? "Dead letters" : `${letters}, ${plural(errors.length, "error")}`;
  return (
    <>
      <PageHeading title={title} name="Dead letters">
        <Select
          label="Topic"
          options={options}
          value={topic ?? ""}
          onChange={(name) => replaceUrl(pageUrl("dead-letters", { topic: name }))}
        />
      </PageHeading>
      <ActiveTasks topic={topic} actions={["retry", "purge"]} />
      <DeadLetterErrors topic={topic} />
    </>
  );
}

export function DeadLetterErrors({ topic }: { readonly topic: string | undefined }) {
  const poll = useApiPoll("listDeadLetterErrors", currentPage.value === "topic" ? { topic } : {});
  const rows = poll.value?.errors.filter((each) => each.topic === (topic ?? each.topic)) ?? [];
  const fits = (each: DeadLetterError): boolean =>
    each.topic === (urlParam("of") ?? each.topic) &&
    each.group === (urlParam("group") ?? each.group) &&
    each.pattern === (urlParam("pattern") ?? each.pattern);
  const chosen = rows.find(fits) ?? rows[0];
  const href = ({ topic: of, group, pattern }: DeadLetterError): string =>
    currentUrlWith({ of, group, pattern });
  const columns: readonly Column<DeadLetterError>[] = [
    {
      title: "Error",
      kind: "wide",
      cell: (each) => (
        <a class="mono plain" href={href(each)}>
          {each.pattern || "(no text)"}
        </a>
      ),
    },
    { title: "Topic", cell: (each) => each.topic },
    { title: "Group", cell: ({ group }) => group },
    { title: "Events", kind: "number", cell: (each) => <b>{formatCount(each.count)}</b> },
    { title: "First", kind: "number", isSpare: true, cell: ({ firstAt }) => <Time at={firstAt} /> },
    {
      title: "Last",
      kind: "number",
      cell: ({ lastAt }) => (
        <span class={now() - lastAt < ONGOING_ERROR_MS ? "bad" : undefined}>
          <RelativeTime at={lastAt} />
        </span>
      ),
    },
  ];
  return (
    <PollResult poll={poll}>
      {({ complete }) =>
        chosen === undefined ? (
          <NoneLeft topic={topic} />
        ) : (
          <>
            <Table
              label="Errors"
              columns={columns}
              rows={rows}
              keyOf={href}
              isOpen={(each) => each === chosen}
            />
            {!complete && <p class="dim">The server is still counting.</p>}
            <Letters error={chosen} />
          </>
        )
      }
    </PollResult>
  );
}

const letterColumns: readonly Column<Letter>[] = [
  {
    title: "Id",
    cell: ({ topic, id }) => (
      <a class="mono" href={pageUrl("event", { topic, id })}>
        {id}
      </a>
    ),
  },
  { title: "Failed at", cell: ({ deadAt }) => <Time at={deadAt} /> },
  {
    title: "Attempts",
    kind: "number",
    isSpare: true,
    cell: ({ attempts }) => formatCount(attempts),
  },
  payloadColumn,
];

function Letters({ error }: { readonly error: DeadLetterError }) {
  const { topic, group, pattern, example } = error;
  const filter = { topic, group, pattern };
  const pages = usePages(["dead", filter], (after, signal) =>
    callApi("searchDeadLetters", { ...filter, after, limit: 100, payloadBytesMax: 200 }, signal),
  );
  lastEventList.events = pages.state.value.items;
  const aside = (
    <>
      <Button shortcut={["e", "copy the error"]} onClick={() => copyToClipboard(example, "Error")}>
        Copy error
      </Button>
      <DownloadButton
        name={`${topic}-dead-letters`}
        load={(after) => callApi("searchDeadLetters", { ...filter, after, limit: 1000 })}
      />
      {hasPermission(taskPermission("purge")) && (
        <Button kind="danger" onClick={() => openDialog(<PurgeDialog error={error} />)}>
          Purge…
        </Button>
      )}
      {hasPermission(taskPermission("retry")) && (
        <Button
          kind="primary"
          shortcut={["r", "deliver again"]}
          onClick={() => openDialog(<RetryDialog error={error} />)}
        >
          Deliver again…
        </Button>
      )}
    </>
  );
  return (
    <Section title={`${plural(error.count, "event")} of ${group} on ${topic}`} aside={aside}>
      <Code kind="error">{example}</Code>
      <PagedTable
        label="Dead letters"
        pages={pages}
        columns={letterColumns}
        keyOf={({ id }) => id}
        watched={filter}
        empty="No dead letters are left."
      />
    </Section>
  );
}

function NoneLeft({ topic }: { readonly topic: string | undefined }) {
  const { value: rates } = useRates(topic === undefined ? {} : { topic }, 7 * 86_400_000);
  const bin = rates?.died.findLastIndex((rate) => rate > 0) ?? -1;
  // A bin spans more than an hour, so only whole days are shown.
  const days = rates && Math.floor(((rates.died.length - 1 - bin) * rates.stepMs) / 86_400_000);
  const last = days ? `${plural(days, "day")} ago` : "within the last day";
  return <EmptyState>No dead letters.{bin >= 0 && ` The last one occurred ${last}.`}</EmptyState>;
}
