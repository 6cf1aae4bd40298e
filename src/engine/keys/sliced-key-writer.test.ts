import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { startLeadingEngine } from "../../../test/support/leading-engine.ts";
import { must } from "../../base/assert.ts";
import { clusterCapabilities } from "../../base/capabilities.ts";
import { finishSteps } from "../../base/steps.ts";
import { setManyHashFields } from "../../models/keys/bulk-adds.ts";
import { findKeyIntegrityFaults } from "../../models/keys/check-keys.ts";
import { copyKey, renameKey } from "../../models/keys/generic.ts";
import { countHashFields, setHashFields } from "../../models/keys/hashes.ts";
import { isHashWithId } from "../../models/keys/header.ts";
import { hiddenCollectionPrefixes } from "../../models/keys/hidden-collections.ts";
import { dumpKey } from "../../models/keys/rdb/dump-key.ts";
import { restoreKey } from "../../models/keys/rdb/restore-key.ts";
import { readSet, storeSet } from "../../models/keys/sets/sets.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { writeKeysInSlices } from "../sessions/sliced-write.ts";
import type { SlicedKeyWrite } from "./sliced-key-writer.ts";

/** More than one slice handles. */
const SIZE = 17_000;
const names = Array.from({ length: SIZE }, (_, at) => String(at));
const fields = names.map((name) => [name, Buffer.from(name)] as const);

type Write = SlicedKeyWrite<unknown>["steps"];

async function startLeader(t: TestContext) {
  const clock = new SimulatedClock();
  const cluster: { older?: string | undefined } = {};
  const capabilities = clusterCapabilities(() => cluster.older);
  const engine = await startLeadingEngine({
    memtableBytes: 64_000_000,
    freeBytes: 2 ** 40,
    clock,
    capabilities,
  });
  t.after(() => engine.close());
  const session = engine.openSession();
  const { tip } = engine.shardParts.shard;
  /** Writes the key "to", and calls `between` whenever the write has a hidden collection. */
  const write = async (steps: Write, between = () => {}): Promise<void> => {
    const room = (): undefined => {
      if (hiddenCollectionPrefixes(tip).length > 0) between();
      return undefined;
    };
    await writeKeysInSlices(session, { keys: ["from", "to"], steps }, { room });
    assert.deepEqual(hiddenCollectionPrefixes(tip), []);
    assert.deepEqual([...findKeyIntegrityFaults(tip)], []);
  };
  return { cluster, session, tip, write };
}

const hashWrites: Record<string, Write> = {
  RENAME: (tx, keys) => renameKey(tx, keys, { from: "from", to: "to", onlyIfAbsent: false }),
  COPY: (tx, keys) => copyKey(tx, keys, { from: "from", to: "to", replace: true }),
  HSET: (tx, keys) => setManyHashFields(tx, keys, { key: "to", fields }),
  RESTORE: (tx, keys) => {
    const payload = must(finishSteps(dumpKey(tx, keys, "from")));
    return restoreKey(tx, keys, { key: "to", payload, expiry: 0, replace: true });
  },
};

for (const [name, steps] of Object.entries(hashWrites)) {
  for (const older of ["is absent", "is present", "joins meanwhile"]) {
    test(`${name} gives a hash an id only without an older node, which ${older}`, async (t) => {
      const { cluster, session, tip, write } = await startLeader(t);
      const keys = session.keys();
      session.write((tx) => setHashFields(tx, keys, { key: "from", fields }));
      if (older === "is present") cluster.older = "n2";
      await write(steps, () => {
        if (older === "joins meanwhile") cluster.older = "n2";
      });
      assert.equal(isHashWithId(must(tip.get(keys.space.header("to")))), older === "is absent");
      assert.equal(countHashFields(tip, keys, "to"), SIZE);
    });
  }
}

test("a hidden collection is used beside an older node, and becomes an ordinary key", async (t) => {
  const { cluster, session, tip, write } = await startLeader(t);
  cluster.older = "n2";
  let pauses = 0;
  await write(
    (tx, keys) => storeSet(tx, keys, { key: "to", members: names, event: "sunionstore" }),
    () => pauses++,
  );
  assert.ok(pauses > 0);
  assert.equal(readSet(tip, session.keys(), "to")?.size, SIZE);
});
