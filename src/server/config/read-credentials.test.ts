import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { inspect } from "node:util";
import { writePemFiles } from "../../../test/support/certificates.ts";
import { userKey } from "../../../test/support/nats-keys.ts";
import { createCredentialsReader } from "./read-credentials.ts";

const { seed } = userKey();
const jwt = "eyJhbGc.eyJzdWI.c2ln";

test("createCredentialsReader() reads a renewed file, and keeps the last valid content", (t) => {
  const { path } = writePemFiles(t, { path: `--- JWT ---\r\n${jwt}\r\n--- SEED ---\r\n${seed}` });
  const read = createCredentialsReader({ setting: "cluster-creds", path });
  assert.deepEqual(read(), { seed, jwt });
  writeFileSync(path, `${jwt}2\n${seed}\n`);
  assert.deepEqual(read(), { seed, jwt: `${jwt}2` });
  writeFileSync(path, "");
  assert.equal(read().jwt, `${jwt}2`);
  rmSync(path);
  assert.equal(read().jwt, `${jwt}2`);
  assert.throws(() => createCredentialsReader({ setting: "cluster-creds", path }), /ENOENT/);
});

test("createCredentialsReader() explains an invalid file without revealing its content", (t) => {
  const damaged = `${seed.slice(0, 9)}${seed[9] === "A" ? "B" : "A"}${seed.slice(10)}`;
  const cases = [
    ["cluster-creds", seed, /with --cluster-nkey$/],
    ["cluster-nkey", `${jwt}\n${seed}`, /with --cluster-creds$/],
    ["cluster-nkey", seed.slice(0, -1), /expected a line with a user's seed/],
    ["cluster-nkey", damaged, /is damaged$/],
  ] as const;
  for (const [setting, content, expected] of cases) {
    const { path } = writePemFiles(t, { path: content });
    assert.throws(
      () => createCredentialsReader({ setting, path }),
      (error) => {
        assert.match(String(error), expected);
        return !inspect(error).includes(seed.slice(10, 40));
      },
    );
  }
});
