import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { decodeDeliveryId, encodeDeliveryId } from "./delivery-id.ts";
import { decodeResumeId, encodeResumeId } from "./resume-id.ts";
import type { ResumePosition } from "./resume-id.ts";

const key = Buffer.alloc(16, 7);
/**
 * Returns a resume position in which the first partitions were sent up to these sequence numbers.
 */
const sent = (sequences: readonly number[], offsetMin = 0): ResumePosition => {
  const partitions = sequences.map((sequence) => ({ sequence, offsetMin }));
  return { topicId: 5, firstPartition: 0, isOfKeys: false, partitions };
};
const place = sent([0]);

test("a resume id can be decoded only with the key that signed it", () => {
  const places: readonly ResumePosition[] = [
    place,
    { ...place, topicId: 2 ** 32 - 2, firstPartition: 1023 },
    { ...sent([7, 8]), firstPartition: 3, isOfKeys: true },
    sent([2 ** 48 - 1], 2 ** 48 - 1),
    sent([0, 255, 7]),
    sent([256, 0], 70_000),
    sent([65_535, 65_536, 2 ** 32]),
    sent(Array.from({ length: 1024 }, (_, k) => 2 ** 47 + k)),
    { ...place, partitions: [...sent([1], 300).partitions, ...sent([2], 7).partitions] },
  ];
  for (const each of places) {
    const id = encodeResumeId(key, each);
    assert.match(id, /^[\w-]+$/);
    assert.deepEqual(decodeResumeId(key, id), each);
    assert.equal(decodeResumeId(Buffer.alloc(16), id), undefined);
  }
});

test("the id of a topic with the most partitions fits into the headers of a request", () => {
  const sequences = Array.from({ length: 1024 }, () => 2 ** 48 - 1);
  assert.ok(encodeResumeId(key, sent(sequences)).length < 8_400);
});

test("an id from before topics had priority partitions is still valid", () => {
  const id = "_____wUAAAADAAAAAAAAAAIAAgIBLAHVWFdqvMrDyw";
  assert.deepEqual(decodeResumeId(key, id), sent([258, 300], 3));
});

test("a modified resume id is never valid", () => {
  const id = encodeResumeId(key, sent([1, 2, 300]));
  for (let at = 0; at < id.length; at++) {
    for (const letter of ["A", "B", "_", "9"]) {
      if (id[at] === letter) continue;
      assert.equal(decodeResumeId(key, id.slice(0, at) + letter + id.slice(at + 1)), undefined);
    }
  }
  assert.equal(decodeResumeId(key, id.slice(1)), undefined);
  assert.equal(decodeResumeId(key, `${id}=`), undefined);
});

test("delivery ids and resume ids are never mistaken for each other", () => {
  const event = { groupId: 2, moves: 3, partition: 1, sequence: 1, offset: 5 };
  const delivery = { ...event, attempt: 1, serial: 6 };
  for (const topicId of [1, 2 ** 32 - 2]) {
    const id = encodeDeliveryId(key, { ...delivery, topicId });
    assert.equal(decodeResumeId(key, id), undefined);
  }
  // A resume id with the length of a delivery id decodes to a topic id that cannot exist.
  const id = encodeResumeId(key, sent(Array.from({ length: 9 }, () => 1)));
  assert.equal(decodeDeliveryId(key, id)?.topicId, 2 ** 32 - 1);
});

test("arbitrary text is not accepted as a resume id", () => {
  const random = new SeededRandom(5);
  for (let round = 0; round < 1000; round++) {
    const text = Buffer.from(random.bytes(random.below(60))).toString("latin1");
    assert.equal(decodeResumeId(key, text), undefined);
  }
});
