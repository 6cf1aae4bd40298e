/** The keys of workflow runs and output streams. docs/design/formats/workflows.md has the layout. */
import { encodeKeyText, encodeKeyU32, encodeKeyU48, encodeKeyU8 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { prefixUpperBound, workflowRowPrefix } from "../topics/rows.ts";
import { runStates, WORKFLOW_TOPIC_PREFIX } from "../run-data/run-types.ts";
import type { RunState } from "../run-data/run-types.ts";
import type { Topic } from "../topics/topic.ts";

const topicParts = {
  run: 0,
  data: 1,
  byState: 2,
  byTag: 3,
  timer: 4,
  counts: 5,
  keySlots: 6,
  keyQueue: 7,
  deployment: 8,
  skipCheck: 9,
} as const;

/** A restart deletes the parts from `step` to `readSignal`, and `deadChild`. */
const dataParts = {
  input: 0,
  result: 1,
  step: 2,
  stepName: 3,
  openChild: 4,
  childEnd: 5,
  retryStep: 6,
  writer: 7,
  readSignal: 8,
  unreadSignal: 9,
  signalId: 10,
  signalIdByTime: 11,
  chunk: 12,
  jobOutput: 13,
  deadChild: 14,
  earlierChild: 15,
} as const;

export type RunDataPart = keyof typeof dataParts;

const TAG_CHARACTERS_MAX = 128;
/** Every read checks the deleted ranges that are in memory, so few rows are deleted one by one. */
const SINGLE_DELETES_MAX = 64;

export function topicPartPrefix(topicId: number, part: keyof typeof topicParts): Key {
  return workflowRowPrefix + encodeKeyU32(topicId) + encodeKeyU8(topicParts[part]);
}

export function runRowKey(topicId: number, id: string): Key {
  return topicPartPrefix(topicId, "run") + encodeKeyText(id);
}

/** Whether the topic's events may belong to runs. */
export function isWorkflowTopic({ name, isWhole }: Topic): boolean {
  return isWhole && name.startsWith(WORKFLOW_TOPIC_PREFIX);
}

/** A run outlives its events, so its id can be in use although deduplication does not know it. */
export function isRunStored(view: ReadView, topic: Topic, id: string): boolean {
  return topic.jobs.hasRunRows === true && view.get(runRowKey(topic.id, id)) !== undefined;
}

export function stateIndexPrefix(topicId: number, state: RunState): Key {
  return topicPartPrefix(topicId, "byState") + encodeKeyU8(runStates.indexOf(state));
}

/**
 * Returns the timeAndId() of unfinished runs, oldest first. It merges the indexes of both states,
 * because a run moves between them and could otherwise be missed by a reader of several pages.
 */
export function unfinishedRunPositions(
  view: ReadView,
  topicId: number,
  { from, limit }: { readonly from: Key; readonly limit: number },
): Key[] {
  const positionsIn = (state: RunState): Key[] => {
    const prefix = stateIndexPrefix(topicId, state);
    const rows = view.range(prefix + from, prefixUpperBound(prefix), { limit });
    return Array.from(rows, ([key]) => key.slice(prefix.length));
  };
  return [...positionsIn("running"), ...positionsIn("waiting")].toSorted();
}

export function tagIndexPrefix(topicId: number, tag: string, value: string): Key {
  const names = encodeKeyText(shortened(tag)) + encodeKeyText(shortened(value));
  return topicPartPrefix(topicId, "byTag") + names;
}

/** The length of the time in timeAndId(). */
export const TIME_KEY_BYTES = 6;

/** Returns the end of the keys of indexes and timers. */
export function timeAndId(time: number, id: string): Key {
  return encodeKeyU48(time) + encodeKeyText(id);
}

/** A listing compares the whole tag, so the index needs only its start. */
function shortened(text: string): string {
  return text.slice(0, TAG_CHARACTERS_MAX);
}

/** The keys of the rows that belong to one run or job. */
export class RunDataKeys {
  readonly prefix: Key;

  constructor(topicId: number, id: string) {
    this.prefix = topicPartPrefix(topicId, "data") + encodeKeyText(id);
  }

  part(part: RunDataPart): Key {
    return this.prefix + encodeKeyU8(dataParts[part]);
  }

  named(part: RunDataPart, name: string): Key {
    return this.part(part) + encodeKeyText(name);
  }

  numbered(part: RunDataPart, number: number): Key {
    return this.part(part) + encodeKeyU48(number);
  }
}

export function rowsUnder(view: ReadView, prefix: Key, options?: Parameters<ReadView["range"]>[2]) {
  return view.range(prefix, prefixUpperBound(prefix), options);
}

export function deleteRows(tx: Transaction, start: Key, end = prefixUpperBound(start)): void {
  const keys = Array.from(tx.range(start, end, { limit: SINGLE_DELETES_MAX + 1 }), ([key]) => key);
  if (keys.length > SINGLE_DELETES_MAX) tx.deleteRange(start, end);
  else for (const key of keys) tx.delete(key);
}

export function readTextRow(view: ReadView, key: Key): string | undefined {
  const value = view.get(key);
  return value && Buffer.from(value.buffer, value.byteOffset, value.length).toString();
}

/** Limits the rows that one operation returns or changes. */
export class RowBudget {
  #rows: number;
  #bytes = 1024 * 1024;

  constructor(rows = 1000) {
    this.#rows = rows;
  }

  get isSpent(): boolean {
    return this.#rows <= 0 || this.#bytes <= 0;
  }

  spend(bytes: number): void {
    this.#rows--;
    this.#bytes -= bytes;
  }
}
