import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";
import { Catalog } from "./catalog.ts";
import type { RetentionPolicy } from "./retention-policy.ts";
import { HOUR_NS_BIGINT } from "./series-time.ts";
import {
  allTimeRangeInSeconds,
  ensureShardGroup,
  fieldIdsInGroup,
  shardGroupAt,
  shardGroupsBetween,
  putGroupFieldIds,
} from "./shard-groups.ts";

const hour = 3600;
const day = 24 * hour;
const policy: RetentionPolicy = {
  id: 7,
  name: "p",
  duration: 0n,
  shardDuration: 168n * HOUR_NS_BIGINT,
  replication: 1,
  windowHours: 168,
};

test("ensureShardGroup() uses the same boundaries as InfluxDB", async () => {
  const { shard } = await openTestShard();
  const cases = [
    [168, "1969-12-31T23:59:59Z", "1969-12-29T00:00:00Z", "1970-01-05T00:00:00Z"],
    [168, "2026-01-18T23:59:59Z", "2026-01-12T00:00:00Z", "2026-01-19T00:00:00Z"],
    [168, "2026-01-19T00:00:00Z", "2026-01-19T00:00:00Z", "2026-01-26T00:00:00Z"],
    [1, "2026-01-19T05:30:00Z", "2026-01-19T05:00:00Z", "2026-01-19T06:00:00Z"],
    [720, "2026-01-19T00:00:00Z", "2026-01-05T00:00:00Z", "2026-02-04T00:00:00Z"],
  ] as const;
  for (const [id, [hours, at, from, to]] of cases.entries()) {
    const shardDuration = BigInt(hours) * HOUR_NS_BIGINT;
    const group = shard.run((tx) =>
      ensureShardGroup(tx, { ...policy, id, shardDuration }, unix(at)),
    );
    assert.deepEqual(group, { policyId: id, from: unix(from), to: unix(to), isOld: false }, at);
    assert.deepEqual(shardGroupAt(shard.tip, id, unix(to) - 1), group);
    assert.equal(shardGroupAt(shard.tip, id, unix(to)), undefined);
  }
});

test("groups of an altered policy do not overlap", async () => {
  const { shard } = await openTestShard();
  const shorter = { ...policy, shardDuration: 24n * HOUR_NS_BIGINT };
  const monday = unix("2026-01-12T00:00:00Z");
  shard.run((tx) => {
    ensureShardGroup(tx, shorter, monday + 2 * day);
    ensureShardGroup(tx, policy, monday + 4 * day);
    ensureShardGroup(tx, policy, monday);
    assert.equal(ensureShardGroup(tx, shorter, monday + 6 * day).from, monday + 3 * day);
  });
  const days = Array.from(
    shardGroupsBetween(shard.tip, policy.id, allTimeRangeInSeconds),
    ({ from, to }) => {
      return [(from - monday) / day, (to - monday) / day];
    },
  );
  assert.deepEqual(days, [
    [0, 2],
    [2, 3],
    [3, 7],
  ]);
  const span = { from: monday + day, to: monday + 2 * day };
  assert.equal([...shardGroupsBetween(shard.tip, policy.id, span)].length, 2);
});

test("legacy groups contain the fields that predate shard groups", async () => {
  const { shard } = await openTestShard();
  const catalog = new Catalog(shard.tip);
  const database = shard.run((tx) => catalog.createDatabase(tx, "db"));
  const m = shard.run((tx) => catalog.ensureMeasurement(tx, database, "m"));
  // This is the state that an earlier release leaves.
  m.setField({ id: 0, name: "old", type: fieldTypeCodes.integer });
  const policyId = catalog.requirePolicy(database).id;
  const windows = [
    { policyId, startHour: 0 },
    { policyId, startHour: 336 },
  ];
  shard.run((tx) => catalog.initializeShardGroups(tx, () => windows));
  shard.run((tx) => catalog.initializeShardGroups(tx, () => assert.fail("Groups were begun")));
  const field = shard.run((tx) => catalog.createField(tx, m, { name: "new", type: 1 }));
  shard.run((tx) => {
    const [old, other] = [0, 200].map((hours) => {
      return ensureShardGroup(tx, catalog.requirePolicy(database), hours * hour);
    });
    assert.ok(old !== undefined && other !== undefined);
    assert.deepEqual([old.isOld, old.to, other.isOld], [true, 168 * hour, false]);
    assert.deepEqual([fieldIdsInGroup(tx, old, m), fieldIdsInGroup(tx, other, m)], [[0], []]);
    putGroupFieldIds(tx, old, { measurement: m, ids: [0, field.id] });
    assert.deepEqual(fieldIdsInGroup(tx, old, m), [0, 1]);
  });
});

test("groups are removed with their last window, field lists with their measurement", async () => {
  const { shard } = await openTestShard();
  const catalog = new Catalog(shard.tip);
  const database = shard.run((tx) => catalog.createDatabase(tx, "db"));
  const own = catalog.requirePolicy(database);
  const m = shard.run((tx) => catalog.ensureMeasurement(tx, database, "m"));
  const count = (): number =>
    [...shardGroupsBetween(shard.tip, own.id, allTimeRangeInSeconds)].length;
  const group = shard.run((tx) => {
    const made = ensureShardGroup(tx, own, 0);
    putGroupFieldIds(tx, made, { measurement: m, ids: [3] });
    ensureShardGroup(tx, own, 4 * day);
    return made;
  });
  const [first, second] = [-168, 0].map((startHour) => ({ policyId: own.id, startHour }));
  assert.ok(first !== undefined && second !== undefined);
  // The first group starts on a Monday and overlaps both windows.
  shard.run((tx) => catalog.removeEmptyGroups(tx, own, { gone: first, left: [second] }));
  assert.equal(count(), 2);
  shard.run((tx) => catalog.removeMeasurement(tx, m));
  assert.deepEqual(fieldIdsInGroup(shard.tip, group, m), []);
  shard.run((tx) => catalog.removeEmptyGroups(tx, own, { gone: second, left: [] }));
  assert.equal(count(), 0);
});

function unix(time: string): number {
  return Date.parse(time) / 1000;
}
