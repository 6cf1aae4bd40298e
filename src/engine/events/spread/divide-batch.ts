/** Divides a batch of events among the shards that have their topics. */
import { FieldReader } from "../../../models/events/messages/field-reader.ts";
import { asBuffer } from "../../../models/keys/header.ts";
import { joinReceipts } from "../batch-parts.ts";
import type { BatchReceipt } from "../events-api.ts";

const EVENTS = 1;
const TOPIC = 4;

/** Events that follow each other and have the same topic. */
export interface TopicRun {
  /** Undefined: they have none that could be read. */
  readonly topic: string | undefined;
  count: number;
  /** Where they are in the batch: bytes of an encoded one, else positions. */
  readonly start: number;
  end: number;
}

export interface Share {
  readonly runs: TopicRun[];
  /** Of its events in the whole batch. */
  readonly positions: number[];
}

export function runsOfEvents(events: readonly ({ readonly topic?: unknown } | undefined)[]) {
  const runs: TopicRun[] = [];
  for (const [at, event] of events.entries()) {
    const topic = typeof event?.topic === "string" ? event.topic : undefined;
    const last = runs.at(-1);
    if (last === undefined || last.topic !== topic) {
      runs.push({ topic, count: 1, start: at, end: at + 1 });
    } else [last.count, last.end] = [last.count + 1, at + 1];
  }
  return runs;
}

/** Of a PublishBatchRequest; `options` are its other fields. Throws INVALID_ARGUMENT. */
export function runsOfBytes(batch: Buffer): { runs: TopicRun[]; options: Buffer[] } {
  const [reader, inner] = [new FieldReader().over(batch, 0, batch.length), new FieldReader()];
  const [runs, options]: [TopicRun[], Buffer[]] = [[], []];
  let [lastStart, lastEnd] = [0, 0];
  for (let start = 0; reader.next(); start = reader.at) {
    if (reader.field !== EVENTS || reader.wireType !== 2) {
      options.push(batch.subarray(start, reader.at));
      continue;
    }
    const [from, to] = topicIn(inner.over(batch, reader.start, reader.end));
    const last = runs.at(-1);
    let isSame = last?.end === start && to - from === lastEnd - lastStart;
    for (let k = 0; isSame && from + k < to; k++) isSame = batch[from + k] === batch[lastStart + k];
    [lastStart, lastEnd] = [from, to];
    if (last !== undefined && isSame) [last.count, last.end] = [last.count + 1, reader.at];
    else {
      const topic = to > from ? batch.toString("utf8", from, to) : undefined;
      runs.push({ topic, count: 1, start, end: reader.at });
    }
  }
  return { runs, options };
}

/** Of one Event message. */
export function topicOfEvent(event: Uint8Array): string {
  const [start, end] = topicIn(new FieldReader().over(event, 0, event.length));
  return asBuffer(event).toString("utf8", start, end);
}

function topicIn(event: FieldReader): readonly [start: number, end: number] {
  let [start, end] = [0, 0];
  try {
    while (event.next()) {
      if (event.field === TOPIC && event.wireType === 2) [start, end] = [event.start, event.end];
    }
  } catch {
    // Whichever shard gets it says what is wrong with it.
  }
  return [start, end];
}

export function sharesOf(
  runs: readonly TopicRun[],
  shardOf: (topic: string | undefined) => number,
): Map<number, Share> {
  const shares = new Map<number, Share>();
  let position = 0;
  for (const run of runs) {
    const shard = shardOf(run.topic);
    const share = shares.get(shard) ?? { runs: [], positions: [] };
    shares.set(shard, share);
    share.runs.push(run);
    for (let k = 0; k < run.count; k++) share.positions.push(position++);
  }
  return shares;
}

/** The outcome of the whole batch. */
export function joinShares(shares: readonly Share[], receipts: readonly BatchReceipt[]) {
  const placed = receipts.map((receipt, at) => {
    const positions = shares[at]?.positions ?? [];
    const errors = receipt.errors.map((error) => ({
      ...error,
      index: positions[error.index] ?? 0,
    }));
    return { ...receipt, errors };
  });
  const joined = joinReceipts(placed, []);
  return { ...joined, errors: joined.errors.toSorted((a, b) => a.index - b.index) };
}
