import assert from "node:assert/strict";
import { test } from "node:test";
import { InputRoom, ROOM_BYTES } from "./input-room.ts";

test("InputRoom queues messages in order until memory is available", () => {
  const room = new InputRoom();
  const begun: string[] = [];
  const take = (name: string, bytes: number) => room.take(bytes, () => begun.push(name));
  const first = take("first", 2 * ROOM_BYTES);
  const second = take("second", ROOM_BYTES / 2);
  const third = take("third", ROOM_BYTES);
  take("fourth", 1);
  assert.deepEqual(begun, ["first"]);
  first();
  first();
  assert.deepEqual(begun, ["first", "second"]);
  third();
  assert.deepEqual(begun, ["first", "second", "fourth"]);
  second();
});
