/**
 * Finds the recoverable parts of a stream. A pending entry that survives only in its consumer's
 * index stays pending, as if it had been delivered once, long ago. A lost consumer is recreated
 * from its pending entries.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CollectionKeyHandle } from "../collection.ts";
import type { RdbStreamElement } from "../rdb/value-elements.ts";
import {
  decodeConsumer,
  decodeEntryFields,
  decodeGroup,
  decodePendingEntry,
  decodeStreamState,
} from "../streams/stream-rows.ts";
import { countRows, rowsWithPrefix } from "./salvage-report.ts";
import type { SalvageReport } from "./salvage-report.ts";

export function salvageStream(view: ReadView, collection: CollectionKeyHandle): SalvageReport {
  const { prefix } = collection;
  const state = decodeStreamState(collection.state);
  const groups = Array.from(rowsWithPrefix(view, `${prefix}g`), ([, row]) => {
    const group = decodeGroup(row);
    return { ...group, rows: `${prefix}r${encodeKeyU48(group.number)}` };
  });
  const count = countRows(view, `${prefix}e`);
  let inBlocks = state.openCount;
  for (const [, row] of rowsWithPrefix(view, `${prefix}b`)) inBlocks += row.readUInt16LE();
  let isConsistent = inBlocks === count;
  let withoutGroup = countRows(view, `${prefix}r`);
  const losses: string[] = [];
  for (const { name, rows, consumers, pending } of groups) {
    const found = countRows(view, rows);
    withoutGroup -= found;
    if (found === consumers + 2 * pending) continue;
    isConsistent = false;
    const note = (missing: number, what: string): void => {
      if (missing > 0) losses.push(`the state of ${missing} ${what} in group "${name}"`);
    };
    note(consumers - countRows(view, `${rows}c`), "consumers");
    note(pending - countRows(view, `${rows}p`), "pending entries");
  }
  if (withoutGroup > 0) losses.push("a consumer group");
  function* parts(): Generator<RdbStreamElement> {
    for (const [id, row] of rowsWithPrefix(view, `${prefix}e`)) {
      yield { kind: "entry", id, fields: decodeEntryFields(row) };
    }
    yield { kind: "stream", ...state };
    for (const { name, lastId, entriesRead, rows } of groups) {
      yield { kind: "group", name, lastId, entriesRead };
      yield* partsOfGroup(view, rows);
    }
  }
  return { count, isConsistent, losses, parts };
}

function* partsOfGroup(view: ReadView, rows: Key): Generator<RdbStreamElement> {
  const known = new Set<Key>();
  for (const [, row] of rowsWithPrefix(view, `${rows}c`)) {
    const { name, number, seenAt } = decodeConsumer(row);
    known.add(name);
    yield { kind: "consumer", name, seenAt };
    for (const [id] of rowsWithPrefix(view, `${rows}o${encodeKeyU48(number)}`)) {
      if (view.get(`${rows}p${id}`) !== undefined) continue;
      yield { kind: "pending", id, consumer: name, deliveredAt: 0, deliveries: 1 };
    }
  }
  for (const [id, row] of rowsWithPrefix(view, `${rows}p`)) {
    const entry = decodePendingEntry(id, row);
    if (!known.has(entry.consumer)) yield { kind: "consumer", name: entry.consumer, seenAt: 0 };
    known.add(entry.consumer);
    yield { kind: "pending", ...entry };
  }
}
