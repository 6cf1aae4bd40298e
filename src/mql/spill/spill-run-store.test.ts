import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { tinyMemory } from "../../../test/support/tiny-memory.ts";
import { SpillRunReader, SpillRunStore, SpillRunWriter } from "./spill-run-store.ts";

test("a run returns records of any size, from memory and from disk", () => {
  const lengths = [0, 10, 32_740, 32_760, 100_000, 5, 20_000, 20_000, 1];
  const records = lengths.map((length, at) => {
    return ["\0\xff".repeat(at), encodeObject({ text: "x".repeat(length) })] as const;
  });
  const { memory, counts } = tinyMemory(140_000);
  const store = new SpillRunStore("$sort", memory);
  const writer = new SpillRunWriter(store);
  for (const [key, document] of records) writer.add(key, document);
  const reader = new SpillRunReader(store, writer.finish());
  const found: unknown[] = [];
  while (reader.next()) found.push([reader.key, reader.document()]);
  assert.deepEqual(found, records);
  store.close();
  assert.deepEqual([counts.opened, counts.open], [1, 0]);
});
