/** Implements the `show` command, which prints an event's state and history. */
import type { BatchInfo, EventResult } from "../../../engine/events/results-api.ts";
import { JOIN_JOB_BATCH_ID_TAG } from "../../../models/events/messages/waiting-join.ts";
import type { EventResponse, EventHistoryResponse, SearchResponse } from "../responses.ts";
import type { ParsedArguments } from "../arguments.ts";
import {
  payloadText,
  printList,
  tagsText,
  textColumn,
  formatOptional,
  timeColumn,
} from "../columns.ts";
import { ignoreForbiddenOrNotFound, ServerError, didYouMeanSuffix } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import {
  countWithNoun,
  isPlaceholderDueTime,
  absoluteAndRelativeTime,
  sizeText,
  timeText,
} from "../human-readable.ts";
import { escapeTerminalLine } from "../safe-text.ts";
import type { CommandContext } from "../session.ts";
import { formatNameValueLines } from "../table.ts";
import type { ShellTimeZone } from "../zone.ts";
import { historyEntryText } from "./history-entry-text.ts";
import { batchProgressText } from "./results.ts";

const PAYLOAD_CHARS_MAX = 64 * 1024;
const SIMILAR_IDS_MAX = 3;

const stateTexts: Readonly<Record<string, string>> = {
  pending: "is not due yet",
  ready: "is due, and waits for a worker",
  retrying: "has failed, and will be tried again",
  running: "is with a worker",
  acknowledged: "is done",
  dead: "has failed permanently",
  cancelled: "was cancelled",
  removed: "is not stored any more",
};

export async function show(run: CommandContext, given: ParsedArguments): Promise<void> {
  const life = await readEventHistory(run, given.required("topic"), given.required("id"));
  if (run.format !== "table") {
    return printList<EventHistoryResponse>(run, {
      pages: [[life]],
      columns: [
        textColumn("topic", (row) => row.topic),
        textColumn("id", (row) => row.id),
        timeColumn("due", (row) => row.dueAt),
        textColumn("state", (row) => row.state),
        textColumn("tags", (row) => tagsText(row.meta)),
        textColumn("payload", payloadText),
      ],
      empty: "",
    });
  }
  const { screen, zone } = run;
  const stateName =
    life.state === "pending" && isPlaceholderDueTime(life.dueAt ?? 0) ? "held" : life.state;
  const state = stateTexts[stateName] ?? `is ${stateName}`;
  const facts = [...factsOf(life, zone), ...(await jobFacts(run, life))];
  await screen.print([escapeTerminalLine(`${life.id} in ${life.topic} ${state}`)], "bold");
  await screen.print(formatNameValueLines(facts.filter(([, value]) => value !== "")));
  if (life.history.length === 0) return;
  await screen.print([""]);
  // The history is not printed as a table, which would truncate the error messages.
  const history = life.history.map((note) => {
    const what = [note.kind, formatOptional(note.group, (group) => `in ${group}`)].join(" ").trim();
    const text = [what, historyEntryText(note, zone)].filter((part) => part !== "").join(", ");
    return [timeText(note.time, zone), text] as const;
  });
  await screen.print(formatNameValueLines(history));
}

/**
 * Truncates text that is too long for a terminal, and adds a hint that `command` prints all of it.
 */
export function truncateLongText(text: string, command = "--json"): string {
  if (text.length <= PAYLOAD_CHARS_MAX) return text;
  const size = sizeText(Buffer.byteLength(text));
  return `${text.slice(0, PAYLOAD_CHARS_MAX)}… of ${size}; ${command} has all`;
}

async function jobFacts(
  run: CommandContext,
  life: EventHistoryResponse,
): Promise<(readonly [string, string])[]> {
  const read = <Body>(path: string) => run.get<Body>(path).catch(ignoreForbiddenOrNotFound);
  const outcome = await read<EventResult>(apiPath`topics/${life.topic}/events/${life.id}/result`);
  const batchId = life.meta?.[JOIN_JOB_BATCH_ID_TAG];
  const batch = batchId ? await read<BatchInfo>(apiPath`batches/${batchId}`) : undefined;
  return [
    ["progress", outcome?.progress ?? ""],
    ["result", truncateLongText(outcome?.result ?? "", "the command result")],
    ["stack", outcome?.stack ?? ""],
    ["batch", formatOptional(batch, batchProgressText)],
  ];
}

function factsOf(life: EventHistoryResponse, zone: ShellTimeZone): (readonly [string, string])[] {
  const groups = life.groups.map(({ group, state, failures = 0, nextAt, lastError }) => {
    const failed = failures === 0 ? "" : ` after ${countWithNoun(failures, "failure")}`;
    const next = formatOptional(nextAt, (time) => {
      return `, ${time > Date.now() ? "again at" : "due again since"} ${absoluteAndRelativeTime(time, zone)}`;
    });
    return [
      `in ${group}`,
      state + failed + next + formatOptional(lastError, (text) => `: ${text}`),
    ] as const;
  });
  return [
    ["due", formatOptional(life.dueAt, (time) => absoluteAndRelativeTime(time, zone))],
    ["published", formatOptional(life.createdAt, (time) => absoluteAndRelativeTime(time, zone))],
    ["priority", formatOptional(life.priority || undefined, String)],
    ["tags", tagsText(life.meta)],
    ["payload", truncateLongText(payloadText(life))],
    ...groups,
  ];
}

async function readEventHistory(
  run: CommandContext,
  topic: string,
  id: string,
): Promise<EventHistoryResponse> {
  try {
    return await run.get(apiPath`topics/${topic}/events/${id}`, { history: true });
  } catch (error) {
    if (!(error instanceof ServerError && error.status === 404)) throw error;
    // Look for similar ids. If the topic does not exist, this request fails with a more useful
    // error.
    const { items } = await run.get<SearchResponse<EventResponse>>(apiPath`events`, {
      topic,
      prefix: id,
      limit: SIMILAR_IDS_MAX,
      payloadBytesMax: 0,
    });
    const meant = items.map((item) => item.id).join(" or ");
    throw new ServerError(error.message + didYouMeanSuffix(meant || undefined), error.status);
  }
}
