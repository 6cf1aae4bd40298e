import assert from "node:assert/strict";
import { test } from "node:test";
import { Keyspace } from "../../models/keys/rows.ts";
import { ScanCursorRegistry } from "./scan-cursor-registry.ts";

test("ScanCursorRegistry: a cursor is reusable, but only for its own scan", () => {
  const cursors = new ScanCursorRegistry(1000);
  const cursor = cursors.add("rows", "place");
  assert.equal(cursors.find(cursor, "rows"), "place");
  assert.equal(cursors.find(cursor, "rows"), "place");
  assert.equal(cursors.find(cursor, "other rows"), "");
  assert.equal(cursors.find(cursor + 1, "rows"), "");
  assert.equal(cursors.find(0, "rows"), "");
});

test("ScanCursorRegistry: the oldest are forgotten first", () => {
  const cursors = new ScanCursorRegistry(0);
  const first = cursors.add("rows", "first");
  const second = cursors.add("rows", "second");
  for (let more = 0; more < 16_383; more++) cursors.add("rows", "more");
  assert.equal(cursors.find(first, "rows"), "");
  assert.equal(cursors.find(second, "rows"), "second");
});

test("ScanCursorRegistry: inner scans do not end the scans around them", () => {
  const cursors = new ScanCursorRegistry(0);
  const space = new Keyspace(0);
  const [outer, inner] = [space.hashFields("outer"), space.hashFields("inner")];
  const overKeys = cursors.add(space.headers, "key");
  const overFields = cursors.add(outer, "field");
  for (let page = 0; page < 40_000; page++) cursors.find(cursors.add(inner, "next"), inner);
  assert.equal(cursors.find(overFields, outer), "field");
  for (let abandoned = 0; abandoned < 40_000; abandoned++) cursors.add(inner, "next");
  assert.equal(cursors.find(overKeys, space.headers), "key");
});
