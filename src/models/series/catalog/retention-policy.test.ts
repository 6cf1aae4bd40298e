import assert from "node:assert/strict";
import { test } from "node:test";
import {
  applyPolicyAlteration,
  policyMatchesSpec,
  buildRetentionPolicy,
  policyOfRow,
  rowOfPolicy,
  earliestFullyRetainedTime,
} from "./retention-policy.ts";
import { HOUR_NS_BIGINT as hour, POINT_TIME_NS_MIN } from "./series-time.ts";

const policy = { id: 3, ...buildRetentionPolicy({ name: "p", duration: 48n * hour }) };

test("policyMatchesSpec compares the given options and the resulting shard duration", () => {
  assert.ok(policyMatchesSpec(policy, {}));
  assert.ok(policyMatchesSpec(policy, { name: "p", duration: 48n * hour, replication: 1 }));
  for (const spec of [{ name: "q" }, { duration: hour }, { replication: 2 }]) {
    assert.equal(policyMatchesSpec(policy, spec), false);
  }
  assert.equal(policyMatchesSpec(policy, { shardDuration: 2n * hour }), false);
});

test("applyPolicyAlteration checks the new duration against the previous shard duration", () => {
  assert.throws(
    () => applyPolicyAlteration(policy, { duration: 2n * hour }, 0n),
    /greater than the shard/,
  );
  const shorter = applyPolicyAlteration(policy, { duration: 2n * hour, shardDuration: hour }, 0n);
  assert.equal(shorter.duration, 2n * hour);
  assert.equal(applyPolicyAlteration(policy, { replication: 2 }, 0n).replication, 2);
});

test("policyOfRow reverses rowOfPolicy", () => {
  for (const each of [policy, applyPolicyAlteration(policy, { duration: 24n * hour }, 5n)]) {
    assert.deepEqual(policyOfRow(rowOfPolicy(each)), each);
  }
});

test("a policy of an older release is assumed to have removed all expired windows", () => {
  const { cutBefore: _, ...row } = rowOfPolicy(policy);
  const now = 100n * 24n * hour;
  const cutAfterAlter = (before: typeof row): bigint => {
    const longer = applyPolicyAlteration(policyOfRow(before), { duration: 0n }, now);
    return earliestFullyRetainedTime(policyOfRow(rowOfPolicy(longer)), now);
  };
  assert.equal(cutAfterAlter(row), now - 48n * hour);
  const grace = { duration: String(96n * hour), until: String(now + 1n) };
  assert.equal(cutAfterAlter({ ...row, grace }), now - 96n * hour);
  // A policy of the current release records that it has removed nothing.
  assert.equal(cutAfterAlter(rowOfPolicy(policy)), POINT_TIME_NS_MIN);
});
