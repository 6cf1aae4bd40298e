import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../test/support/torture.ts";
import { keyU32 } from "../../base/key.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TopicSender } from "./topic-sender.ts";

function viewOf(rows: Map<string, Buffer>): ReadView {
  const range = (start: string, end = "\xff") => {
    return [...rows]
      .filter(([key]) => key >= start && key < end)
      .sort(([a], [b]) => (a < b ? -1 : 1));
  };
  return { get: (key) => rows.get(key), range };
}

function deleteRange(rows: Map<string, Buffer>, start: string, end: string): void {
  for (const key of rows.keys()) if (key >= start && key < end) rows.delete(key);
}

test("the pages add up to the newest rows of the topic, whatever is written meanwhile", () => {
  for (const seed of seeds(20)) {
    const random = new SeededRandom(seed);
    const [rows, copy] = [new Map<string, Buffer>(), new Map<string, Buffer>()];
    const sender = new TopicSender(7);
    const change = (): void => {
      const prefix = `E${"\x03\x06\x0d"[random.below(3)]}${keyU32(7 + random.below(2))}`;
      const [key, kind] = [prefix + random.below(30), random.below(12)];
      if (kind === 0) {
        deleteRange(rows, key, `${prefix}5`);
        if (key < `${prefix}5`) sender.deleteRange(key, `${prefix}5`);
      } else if (kind < 3) {
        rows.delete(key);
        sender.delete(key);
      } else {
        const value = Buffer.alloc(random.below(200_000), random.below(256));
        rows.set(key, value);
        sender.put(key, value);
      }
    };
    for (let n = 0; n < 150; n++) change();
    for (let pages = 0, isDone = false; !isDone; pages++) {
      for (let n = pages < 20 ? 6 : 0; n > 0; n--) change();
      const page = sender.page(viewOf(rows));
      for (const [start, end] of page.ranges) deleteRange(copy, start, end);
      for (const [key, value] of page.rows) {
        if (value === undefined) copy.delete(key);
        else copy.set(key, Buffer.from(value));
      }
      isDone = page.isScanned && page.isCurrent;
    }
    const own = new Map([...rows].filter(([key]) => key.startsWith(keyU32(7), 2)));
    assert.deepEqual(copy, own, `Seed ${seed}`);
  }
});
