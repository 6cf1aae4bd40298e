import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { decodeDeliveryId, encodeDeliveryId, NO_SEQUENCE, ROW_STAMP_END } from "./delivery-id.ts";

const key = Buffer.alloc(16, 7);
const place = {
  topicId: 0xffffffff,
  groupId: 2,
  moves: 3,
  partition: 0xffff,
  sequence: 2 ** 47 - 1,
  offset: 5,
  attempt: 3,
  serial: 6,
};

test("a delivery id can be decoded only with the key that signed it", () => {
  const id = encodeDeliveryId(key, place);
  assert.match(id, /^[\w-]{48}$/);
  assert.deepEqual(decodeDeliveryId(key, id), place);
  assert.equal(decodeDeliveryId(Buffer.alloc(16), id), undefined);
});

test("the id of a retry keeps its row stamp, if it has one", () => {
  for (const stamp of [{}, { rowStamp: 0 }, { rowStamp: ROW_STAMP_END - 1 }]) {
    const retry = { ...place, sequence: NO_SEQUENCE, ...stamp };
    assert.deepEqual(decodeDeliveryId(key, encodeDeliveryId(key, retry)), retry);
  }
});

test("a modified delivery id is never valid", () => {
  const id = encodeDeliveryId(key, place);
  for (let at = 0; at < id.length; at++) {
    for (const letter of ["A", "B", "_", "9"]) {
      if (id[at] === letter) continue;
      assert.equal(decodeDeliveryId(key, id.slice(0, at) + letter + id.slice(at + 1)), undefined);
    }
  }
  assert.equal(decodeDeliveryId(key, id.slice(1)), undefined);
  assert.equal(decodeDeliveryId(key, `${id}=`), undefined);
});

test("arbitrary text is not accepted as a delivery id", () => {
  const random = new SeededRandom(5);
  for (let round = 0; round < 1000; round++) {
    const text = Buffer.from(random.bytes(random.below(60))).toString("latin1");
    assert.equal(decodeDeliveryId(key, text), undefined);
  }
});
