/**
 * Brings a replica up to the head of its log, at open: the records behind what it has (at first
 * what the base tree has) are decoded into the memtable, and flushed on the way as often as in
 * normal running. What the disk has no room for stays in memory, as it was before: a deletion may
 * still take it away.
 */
import { incompleteError } from "../base/incomplete.ts";
import { logIndex } from "../base/ids.ts";
import type { Log } from "../log/log.ts";
import { decodeMutations } from "../log/mutation-codec.ts";
import type { Replica } from "./replica.ts";

/** Throws CORRUPTION when log and base tree do not fit together, or a record is bad. */
export async function replay(
  log: Log,
  replica: Replica,
  /** Whether the base tree has room for so many bytes of rows. */
  hasRoom: (rowBytes: number) => Promise<boolean>,
): Promise<void> {
  const { store, freezeRule } = replica;
  const from = logIndex(replica.index + 1);
  if (from > log.head + 1) {
    const state = `the base tree holds records up to ${replica.index}`;
    const problem = `Log ends at record ${log.head}, but ${state}`;
    throw incompleteError(problem, "the log", { isRepairable: true });
  }
  if (from > log.head) return;
  if (from < log.first) {
    const state = `the base tree needs records from ${from}`;
    throw incompleteError(`Log starts at record ${log.first}, but ${state}`, "the base tree");
  }
  for await (const record of log.read(from)) {
    // The record's body is only lent: the rows keep a copy of it.
    decodeMutations(Buffer.from(record.body), store);
    replica.index = record.index;
    if (!freezeRule.isDue(store, record.body.length)) continue;
    if (!(await hasRoom(store.activeRowBytes))) continue;
    store.freeze(record.index);
    await store.flush(record.index);
  }
}
