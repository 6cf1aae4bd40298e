import assert from "node:assert/strict";
import { test } from "node:test";
import { isCronosError } from "../../base/errors.ts";
import { checkStreamConfig, checkStreamSettings, requiredStreamConfig } from "./stream-config.ts";

const settings = { shard: "s-1", replicas: 3 };
const required = requiredStreamConfig(settings);

test("checkStreamConfig() accepts the required settings and ignores unrelated ones", () => {
  checkStreamConfig({ ...required, description: "ours", max_consumers: -1 }, required);
});

test("checkStreamConfig() names every setting that differs", () => {
  const config = { ...required, max_age: 1000, num_replicas: 1, subjects: ["a", "b"] };
  assert.throws(
    () => checkStreamConfig(config, required),
    (error: unknown) => {
      assert.ok(isCronosError(error, "INVALID_ARGUMENT"));
      assert.equal(
        error.message,
        "Stream cronosdb-log-s-1 cannot be used as a log: " +
          'subjects is ["a","b"], not ["cronosdb.log.s-1"]; num_replicas is 1, not 3; ' +
          "max_age is 1000, not 0. Name all servers of the cluster; the number of copies is " +
          "changed with `nats stream edit cronosdb-log-s-1 --replicas 3`",
      );
      return true;
    },
  );
});

test("checkStreamConfig() refuses a stream that copies another", () => {
  assert.throws(
    () => checkStreamConfig({ ...required, mirror: { name: "x" } }, required),
    /copies/,
  );
});

for (const shard of ["", "a.b", "a b", "a*", "x".repeat(65)]) {
  test(`checkStreamSettings() refuses the shard name ${JSON.stringify(shard)}`, () => {
    assert.throws(() => checkStreamSettings({ shard, replicas: 3 }), /Shard name .* must be/);
  });
}

for (const replicas of [0, 6, 2.5, Number.NaN]) {
  test(`checkStreamSettings() refuses ${replicas} replicas`, () => {
    assert.throws(() => checkStreamSettings({ shard: "s", replicas }), /must be 1 to 5/);
  });
}
