import assert from "node:assert/strict";
import { test } from "node:test";
import type { Delivery } from "../groups/group.ts";
import { OpenEventIndex } from "./open-event-index.ts";

test("OpenEventIndex follows redeliveries, and reads each delivery only a few times", () => {
  const size = 1_000;
  const open = new Set<Delivery>();
  const index = new OpenEventIndex(open);
  let reads = 0;
  const deliver = (offset: number): Delivery => {
    const delivery = {
      get events() {
        reads++;
        return [{ offset }, { offset: size + offset }];
      },
    } as unknown as Delivery;
    open.add(delivery);
    index.changed(delivery);
    return delivery;
  };
  const deliveries = Array.from({ length: size }, (_, offset) => deliver(offset));
  assert.equal(reads, 0);
  for (const [offset, delivery] of deliveries.entries()) {
    assert.ok(index.withOffset(size + offset)[0] === delivery);
    open.delete(delivery);
    index.changed(delivery);
    assert.equal(index.withOffset(offset).length, 0);
    const again = deliver(offset);
    const found = index.withOffset(offset);
    assert.ok(found.length === 1 && found[0] === again);
  }
  assert.ok(reads < 5 * size, `${reads} reads`);
});
