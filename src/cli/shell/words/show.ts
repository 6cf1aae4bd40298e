/** Implements the `show` command, which prints an event's state and history. */
import type { BatchInfo, EventResult } from "../../../engine/events/results-api.ts";
import { BATCH_TAG } from "../../../jobs/add-job.ts";
import type { EventAnswer, LifeAnswer, SearchAnswer } from "../answers.ts";
import type { Arguments } from "../arguments.ts";
import { payloadText, printList, tagsText, textColumn, textIf, timeColumn } from "../columns.ts";
import { noneIfUnavailable, Refusal, suggestion } from "../failures.ts";
import { apiPath } from "../http-link.ts";
import { counted, isHeld, momentText, sizeText, timeText } from "../people-text.ts";
import { safeLine } from "../safe-text.ts";
import type { Run } from "../session.ts";
import { pairLines } from "../table.ts";
import type { Zone } from "../zone.ts";
import { noteText } from "./note-text.ts";
import { batchText } from "./results.ts";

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

export async function show(run: Run, given: Arguments): Promise<void> {
  const life = await readLife(run, given.needed("topic"), given.needed("id"));
  if (run.format !== "table") {
    return printList<LifeAnswer>(run, {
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
  const stateName = life.state === "pending" && isHeld(life.dueAt ?? 0) ? "held" : life.state;
  const state = stateTexts[stateName] ?? `is ${stateName}`;
  const facts = [...factsOf(life, zone), ...(await jobFacts(run, life))];
  await screen.print([safeLine(`${life.id} in ${life.topic} ${state}`)], "bold");
  await screen.print(pairLines(facts.filter(([, value]) => value !== "")));
  if (life.history.length === 0) return;
  await screen.print([""]);
  // The history is not printed as a table, which would truncate the error messages.
  const history = life.history.map((note) => {
    const what = [note.kind, textIf(note.group, (group) => `in ${group}`)].join(" ").trim();
    const text = [what, noteText(note, zone)].filter((part) => part !== "").join(", ");
    return [timeText(note.time, zone), text] as const;
  });
  await screen.print(pairLines(history));
}

/**
 * Truncates text that is too long for a terminal, and adds a hint that `command` prints all of it.
 */
export function shortened(text: string, command = "--json"): string {
  if (text.length <= PAYLOAD_CHARS_MAX) return text;
  const size = sizeText(Buffer.byteLength(text));
  return `${text.slice(0, PAYLOAD_CHARS_MAX)}… of ${size}; ${command} has all`;
}

async function jobFacts(run: Run, life: LifeAnswer): Promise<(readonly [string, string])[]> {
  const read = <Body>(path: string) => run.get<Body>(path).catch(noneIfUnavailable);
  const outcome = await read<EventResult>(apiPath`topics/${life.topic}/events/${life.id}/result`);
  const batchId = life.meta?.[BATCH_TAG];
  const batch = batchId ? await read<BatchInfo>(apiPath`batches/${batchId}`) : undefined;
  return [
    ["progress", outcome?.progress ?? ""],
    ["result", shortened(outcome?.result ?? "", "the command result")],
    ["stack", outcome?.stack ?? ""],
    ["batch", textIf(batch, batchText)],
  ];
}

function factsOf(life: LifeAnswer, zone: Zone): (readonly [string, string])[] {
  const groups = life.groups.map(({ group, state, failures = 0, nextAt, lastError }) => {
    const failed = failures === 0 ? "" : ` after ${counted(failures, "failure")}`;
    const next = textIf(nextAt, (time) => {
      return `, ${time > Date.now() ? "again at" : "due again since"} ${momentText(time, zone)}`;
    });
    return [
      `in ${group}`,
      state + failed + next + textIf(lastError, (text) => `: ${text}`),
    ] as const;
  });
  return [
    ["due", textIf(life.dueAt, (time) => momentText(time, zone))],
    ["published", textIf(life.createdAt, (time) => momentText(time, zone))],
    ["priority", textIf(life.priority || undefined, String)],
    ["tags", tagsText(life.meta)],
    ["payload", shortened(payloadText(life))],
    ...groups,
  ];
}

async function readLife(run: Run, topic: string, id: string): Promise<LifeAnswer> {
  try {
    return await run.get(apiPath`topics/${topic}/events/${id}`, { history: true });
  } catch (error) {
    if (!(error instanceof Refusal && error.status === 404)) throw error;
    // Look for similar ids. If the topic does not exist, this request fails with a more useful
    // error.
    const { items } = await run.get<SearchAnswer<EventAnswer>>(apiPath`events`, {
      topic,
      prefix: id,
      limit: SIMILAR_IDS_MAX,
      payloadBytesMax: 0,
    });
    const meant = items.map((item) => item.id).join(" or ");
    throw new Refusal(error.message + suggestion(meant || undefined), error.status);
  }
}
