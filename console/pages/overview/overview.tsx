/** The overview page, which shows current problems, key metrics and upcoming load. */
import { useSignal } from "@preact/signals";
import { callApi } from "../../api/call.ts";
import { NO_RESPONSE_CODE, serverUrl, toApiError } from "../../api/request.ts";
import { readSchedules } from "../../api/schedule-pages.ts";
import type { Topic } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Code, EmptyState, PageHeading, PollResult } from "../../parts/layout.tsx";
import { navigate, pageUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { useApiPoll, usePoll } from "../../state/poll.ts";
import type { Poll } from "../../state/poll.ts";
import { hasPermission, session } from "../../state/session.ts";
import { useShortcuts } from "../../state/shortcuts.ts";
import { formatCount } from "../../text/numbers.ts";
import { PublishButton } from "../events/publish.tsx";
import { ServerHealth } from "../server/server-health.tsx";
import { TopicLanes, useTopicsTimeline } from "../topics/topic-lanes.tsx";
import { findHealthAlerts, healthHeadline } from "./health-alerts.ts";
import type { HealthAlert } from "./health-alerts.ts";
import { OverviewMetrics, useRates } from "./metrics.tsx";
import { UpcomingPeaks } from "./peaks.tsx";

const LINES_FIRST = 5;
const LINES_MAX = 200;
/** The maximum number of schedules to check. Polling more would put too much load on the server. */
const SCHEDULES_MAX = 1000;

export function Overview() {
  const topics = useApiPoll("listTopics", {});
  const all = useConcerns(topics);
  const timeline = useTopicsTimeline();
  const rates = useRates({}).value;
  const isEmpty = topics.value?.topics.length === 0;
  const title =
    all === undefined
      ? "Overview"
      : isEmpty && all.length === 0
        ? "No events yet"
        : healthHeadline(all);
  return (
    <>
      <PageHeading title={title} name="Overview">
        <PublishButton isPrimary={isEmpty} />
      </PageHeading>
      <Concerns all={all ?? []} />
      <UncheckedSchedules />
      <PollResult poll={topics}>
        {(value) =>
          isEmpty ? (
            <FirstSteps />
          ) : (
            <>
              <OverviewMetrics topics={value.topics} rates={rates} />
              <TopicLanes topics={value.topics} poll={timeline} />
            </>
          )
        }
      </PollResult>
      <div class="columns">
        {!isEmpty && <UpcomingPeaks />}
        <ServerHealth title="This server" />
      </div>
    </>
  );
}

function useSchedules() {
  const load = (signal: AbortSignal) => readSchedules({ limit: SCHEDULES_MAX }, signal);
  return usePoll("checked schedules", hasPermission("listSchedules") ? load : undefined, 30_000)
    .value;
}

function UncheckedSchedules() {
  const { next, total = 0 } = useSchedules() ?? {};
  if (next === undefined) return null;
  return (
    <p class="dim">
      Only the first {formatCount(SCHEDULES_MAX)} of {formatCount(total)} schedules are checked for
      late runs.
    </p>
  );
}

/** Returns the current problems, or undefined while the data needed to detect them is loading. */
function useConcerns(
  topics: Poll<{ readonly topics: readonly Topic[] }>,
): HealthAlert[] | undefined {
  const groups = useApiPoll("listGroups", {}, 4000);
  const errors = useApiPoll("listDeadLetterErrors", {}, 4000);
  const schedules = useSchedules()?.schedules ?? [];
  const server = useApiPoll("getServer", {}, 10_000).value;
  const { disk, backupFailure, continuousBackup, damagedReads } = server ?? {};
  const nodes = useApiPoll("getCluster", {}, 10_000).value?.nodes;
  const webhooks = useApiPoll("listWebhooks", {}, 30_000).value?.webhooks;
  const { value: readiness } = usePoll("readiness", reasonOfNotReady, 10_000);
  const isLoading = [topics, groups, errors].some(({ load, value }) => load && value === undefined);
  if (!readiness?.reason && isLoading) return undefined;
  const known = { groups: groups.value?.groups ?? [], errors: errors.value?.errors ?? [] };
  return findHealthAlerts({
    ...known,
    topics: topics.value?.topics ?? [],
    now: now(),
    notReady: readiness?.reason,
    disk,
    backupFailure,
    continuousBackup,
    damagedReads,
    nodes,
    webhooks,
    schedules,
  });
}

async function reasonOfNotReady(
  signal: AbortSignal,
): Promise<{ readonly reason?: string | undefined }> {
  return callApi("getReadiness", {}, signal).catch((thrown: unknown) => {
    const { code, message } = toApiError(thrown);
    if (code === NO_RESPONSE_CODE) throw thrown;
    return { reason: message };
  });
}

function Concerns({ all }: { readonly all: readonly HealthAlert[] }) {
  const most = useSignal<number>(LINES_FIRST);
  const shown = all.slice(0, most.value);
  const hrefs = shown.map(({ page, params }) => pageUrl(page, params));
  useShortcuts(
    hrefs.slice(0, LINES_FIRST).map((href, at) => ({
      key: `${at + 1}`,
      label: `open line ${at + 1}`,
      run: () => navigate(href),
      isQuiet: at > 0,
    })),
  );
  if (all.length === 0) return null;
  return (
    <ul class="concerns">
      {shown.map(({ kind, text, quote, page }, at) => (
        <li data-row>
          <b class="bad">{kind}</b>
          <span>
            {text} {quote && <code>{quote}</code>}
          </span>
          <a href={hrefs[at] ?? ""}>Open {page.replace("-", " ")}</a>
        </li>
      ))}
      {all.length > shown.length && most.value < LINES_MAX && (
        <li>
          <Button kind="link" onClick={() => (most.value = LINES_MAX)}>
            Show more
          </Button>
        </li>
      )}
    </ul>
  );
}

function FirstSteps() {
  const { isProtected, user } = session.value ?? {};
  const curl = isProtected ? `curl -s -u ${user}` : "curl -s";
  const topic = serverUrl("/api/v1/topics/mail");
  const lines = [
    `${curl} ${topic}/events -H 'content-type: application/json' \\`,
    `  -d '{"id": "welcome-1", "delayMs": 10000, "payload": "hello"}'`,
    `${curl} -N '${topic}/subscribe?group=mailer'`,
  ];
  return (
    <EmptyState>
      <p>
        An event is a message with a due time. Publish one here or from a terminal, and watch it
        fall due.
      </p>
      <Code>{lines.join("\n")}</Code>
    </EmptyState>
  );
}
