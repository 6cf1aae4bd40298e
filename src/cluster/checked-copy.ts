/**
 * Copies the rows of other nodes, but only of those that have the history of the stream. A node
 * that has diverged may not know it yet, and its rows must not spread.
 */
import { CronosError } from "../base/errors.ts";
import { hasRecord } from "../log/jetstream/own-history.ts";
import type { RecordMark } from "../log/jetstream/own-history.ts";
import { copyBegins, copyRows, throttled } from "./copy-rows.ts";
import type { CopyPlace } from "./copy-rows.ts";
import type { History } from "./history.ts";
import type { ClusterNodeOptions } from "./node-options.ts";
import { historyOfPage } from "./row-pages.ts";

export interface CopySources {
  /** The node to ask for the next page. Throws if there is none. */
  next(): string;
  /** For nodes of earlier releases, whose pages do not say how new they are. */
  newestIndex(): number;
}

type CopyParts = Pick<ClusterNodeOptions, "base" | "copyPlace" | "peers" | "log" | "clock">;

/** Goes on where an earlier call ended with an error. `history` becomes that of the new rows. */
export async function checkedCopy(
  { base, copyPlace, peers, log, clock }: CopyParts,
  history: History,
  sources: CopySources,
): Promise<CopyPlace> {
  const isLost = async (mark: RecordMark | undefined): Promise<boolean> => {
    return mark !== undefined && !(await hasRecord(log, clock, mark));
  };
  let hasPages = (await copyPlace.read())?.from !== undefined;
  let source: string | undefined;
  let newest = 0;
  const ask = async (question: Buffer): Promise<Buffer> => {
    const node = sources.next();
    const page = await peers.ask(node, question);
    const mark = historyOfPage(page);
    // The pages of one node are of one history, so the last of them stands for all.
    if (node !== source && hasPages && (await isLost(history.newest))) {
      await copyPlace.write(copyBegins);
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
  const write = async (place: CopyPlace): Promise<void> => {
    await history.save();
    await copyPlace.write(place);
  };
  const file = { read: () => copyPlace.read(), remove: () => copyPlace.remove(), write };
  return copyRows({ base, file, ask: throttled(clock, ask), newestIndex: () => newest });
}
