/**
 * Copies a shard's data from other nodes, after verifying that the shared log contains each source
 * node's newest record. A node may have applied records that the log has lost without knowing it
 * yet, and its data must not be copied.
 */
import { CronosError } from "../base/errors.ts";
import { streamHasRecord } from "../log/jetstream/local-history.ts";
import type { RecordIdentity } from "../log/jetstream/local-history.ts";
import type { BaseTree } from "../store/base-tree.ts";
import { initialRowCopyProgress, copyRows, throttleRequests } from "./copy-rows.ts";
import type { RowCopyProgress } from "./copy-rows.ts";
import type { NewestRecordTracker } from "./newest-record-tracker.ts";
import type { ClusterNodeOptions } from "./node-options.ts";
import { newestRecordOfPage } from "./row-pages.ts";

export interface RowCopyPeerSelector {
  /** Returns the node to ask for the next page of rows. Throws if there is none. */
  next(): string;
  /**
   * Returns the highest record index of any node. It is used for pages from older software
   * versions, which carry no log position.
   */
  newestIndex(): number;
}

type CopyDependencies = Pick<ClusterNodeOptions, "base" | "copyPlace" | "peers" | "log" | "clock">;

/**
 * Copies all rows from other nodes, resuming an interrupted copy. It also sets `history`, which
 * tracks this node's newest log record, to the source node's newest record.
 */
export async function copyVerifiedRows(
  { base, copyPlace, peers, log, clock }: CopyDependencies,
  history: NewestRecordTracker,
  sources: RowCopyPeerSelector,
): Promise<RowCopyProgress> {
  const isLost = async (mark: RecordIdentity | undefined): Promise<boolean> => {
    return mark !== undefined && !(await streamHasRecord(log, clock, mark));
  };
  let hasPages = (await copyPlace.read())?.from !== undefined;
  let source: string | undefined;
  let newest = 0;
  const ask = async (question: Buffer): Promise<Buffer> => {
    const node = sources.next();
    const page = await peers.request(node, question);
    const mark = newestRecordOfPage(page);
    // When the source node changes, restart the copy if the rows copied so far include writes that
    // the log has lost. Checking the newest record of the last page is enough, because all pages
    // from one node derive from the same sequence of records.
    if (node !== source && hasPages && (await isLost(history.newest))) {
      await copyPlace.write(initialRowCopyProgress);
      throw new CronosError("UNAVAILABLE", "The rows copied so far include lost records");
    }
    if (node !== source && (await isLost(mark))) {
      throw new CronosError("UNAVAILABLE", `Node ${node} has records that ${log.name} lacks`);
    }
    source = node;
    hasPages = true;
    history.replace(mark);
    newest = Math.max(newest, mark?.index ?? sources.newestIndex());
    return page;
  };
  const write = async (copyProgress: RowCopyProgress): Promise<void> => {
    await history.save();
    await copyPlace.write(copyProgress);
  };
  const file = { read: () => copyPlace.read(), remove: () => copyPlace.remove(), write };
  return copyRows({
    base,
    file,
    ask: throttleRequests(clock, ask),
    newestIndex: () => newest,
    flushWholeFrom: flushWholeFrom(base, history),
  });
}

/** Returns the record that completes the last flush, which a crash may have interrupted. */
export function flushWholeFrom(base: BaseTree, history: NewestRecordTracker): number {
  // Only the history is checked against the log, so the log may end before a higher index.
  return Math.min(base.wholeFrom ?? 0, history.newest?.index ?? 0);
}
