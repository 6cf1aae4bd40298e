/** Stores the output that jobs and steps write while they run, as numbered chunks. */
import { encodeKeyU48, readKeyText } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { unknownDeliveryError } from "../deliveries/delivery-errors.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import {
  decodeJsonRowValue,
  encodeJsonRowValue,
  eventOffsetFromKeySuffix,
  prefixUpperBound,
} from "../topics/rows.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import type { EventPosition } from "./run-dependencies.ts";
import { deleteRows, RowBudget, rowsUnder, RunDataKeys } from "./run-keys.ts";
import type { WriteOutputRequest } from "../run-data/run-requests.ts";

export const OUTPUT_STREAM_DEFAULT = "default";

const expiryCheckMs = { min: 60_000, max: 86_400_000 };

/** A chunk of output, as JSON text. `number` grows within its stream. */
export interface StoredChunk {
  readonly number: number;
  readonly at: number;
  readonly step?: string | undefined;
  /** How often the run had restarted. Step names repeat after a restart. */
  readonly restarts?: number | undefined;
  readonly attempt: number;
  readonly chunk: string;
}

/** The last writer of a step or job. */
interface Writer {
  readonly writer: string;
  readonly attempt: number;
  readonly sequence: number;
}

/** Returns false if the request is a repetition. */
export function writeOutput(
  op: RunOperation,
  request: WriteOutputRequest,
  event: (EventPosition & { id: string }) | undefined = op.deps.events.delivered(
    op.topic,
    request.deliveryId,
  ),
): boolean {
  const { tx, topic, deps, now: at } = op;
  const { deliveryId, step, stream = OUTPUT_STREAM_DEFAULT, writer = deliveryId } = request;
  if (event === undefined) throw unknownDeliveryError();
  const keys = new RunDataKeys(topic.id, event.id);
  const run = op.find(event.id);
  const restarts = run?.row.generation || undefined;
  if (run === undefined) openJobOutput(op, keys, event);
  const writerKey = keys.named("writer", step ?? "");
  const last = readJsonRow<Writer>(tx, writerKey);
  const isSame = last?.writer === writer;
  if (isSame && (request.sequence ?? Infinity) <= last.sequence) return false;
  // A crash is no failed attempt, but a reader must be able to drop its output all the same.
  const attempt = isSame ? last.attempt : Math.max(request.attempt ?? 1, (last?.attempt ?? 0) + 1);
  tx.put(writerKey, encodeJsonRowValue({ writer, attempt, sequence: request.sequence ?? 0 }));
  const prefix = keys.named("chunk", stream);
  let number = lastNumber(tx, prefix);
  for (const chunk of request.chunks) {
    tx.put(
      prefix + encodeKeyU48(++number),
      encodeJsonRowValue({ at, step, restarts, attempt, chunk }),
    );
  }
  deps.events.wakeReaders(tx, topic, event);
  return true;
}

/** Removes the output of an earlier job with the same id, and plans the expiry. */
function openJobOutput(op: RunOperation, keys: RunDataKeys, job: EventPosition & { id: string }) {
  const { tx } = op;
  if (isOutputOfJob(tx, keys, job)) return;
  const { partition, offset, id } = job;
  if (tx.get(keys.part("jobOutput")) === undefined) planOutputCheck(op, id);
  else deleteRows(tx, keys.prefix);
  tx.put(keys.part("jobOutput"), encodeJsonRowValue({ partition, offset }));
}

export function isOutputOfJob(view: ReadView, keys: RunDataKeys, job: EventPosition): boolean {
  const owner = readJsonRow<EventPosition>(view, keys.part("jobOutput"));
  return owner?.partition === job.partition && owner.offset === job.offset;
}

/** Deletes a job's output if retention has removed the job, and otherwise plans the next check. */
export function checkJobOutput(op: RunOperation, id: string): void {
  const keys = new RunDataKeys(op.topic.id, id);
  const job = op.deps.events.find(op.tx, op.topic, id);
  if (job !== undefined && isOutputOfJob(op.tx, keys, job.position)) planOutputCheck(op, id);
  else deleteRows(op.tx, keys.prefix);
}

function planOutputCheck(op: RunOperation, id: string): void {
  const { min, max } = expiryCheckMs;
  op.setTimer(id, op.now + Math.min(Math.max(op.topic.settings.retentionMs || max, min), max));
}

export function readChunks(view: ReadView, prefix: Key, after: number): StoredChunk[] {
  const budget = new RowBudget();
  const chunks: StoredChunk[] = [];
  const start = prefix + encodeKeyU48(after + 1);
  for (const [key, value] of view.range(start, prefixUpperBound(prefix))) {
    const stored = decodeJsonRowValue<Omit<StoredChunk, "number">>(value);
    chunks.push({ number: eventOffsetFromKeySuffix(key), ...stored });
    budget.spend(value.length);
    if (budget.isSpent) break;
  }
  return chunks;
}

export function listStreams(view: ReadView, keys: RunDataKeys): string[] {
  const prefix = keys.part("chunk");
  const budget = new RowBudget();
  const names: string[] = [];
  for (let start = prefix; !budget.isSpent; budget.spend(0)) {
    const [row] = view.range(start, prefixUpperBound(prefix), { limit: 1 });
    if (row === undefined) break;
    const name = readKeyText(row[0], prefix.length).text;
    names.push(name);
    start = prefixUpperBound(keys.named("chunk", name));
  }
  return names;
}

/** Deletes the chunks that are older than the retention time, so that an endless run stays small. */
export function deleteOldOutput({ tx, keys, op, retentionMs }: OpenRun): void {
  for (const name of listStreams(tx, keys)) {
    const prefix = keys.named("chunk", name);
    // Search for the first chunk to keep. The last one always stays, to continue the numbers.
    let low = 1;
    for (let high = lastNumber(tx, prefix); low < high;) {
      const middle = Math.floor((low + high) / 2);
      const at = readJsonRow<StoredChunk>(tx, prefix + encodeKeyU48(middle))?.at ?? -Infinity;
      if (at < op.now - retentionMs) low = middle + 1;
      else high = middle;
    }
    deleteRows(tx, prefix, prefix + encodeKeyU48(low));
  }
}

function lastNumber(view: ReadView, prefix: Key): number {
  const [last] = rowsUnder(view, prefix, { reverse: true, limit: 1 });
  return last === undefined ? 0 : eventOffsetFromKeySuffix(last[0]);
}
