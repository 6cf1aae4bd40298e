import assert from "node:assert/strict";
import { test } from "node:test";
import { mongoCommandRunner } from "../../../../test/support/mongo-fixture.ts";

test("install-script commands succeed if the requested state already holds", async (t) => {
  const ask = await mongoCommandRunner(t);
  const cases: readonly (readonly [command: object, code?: number])[] = [
    [{ replSetInitiate: 1 }],
    [{ replSetInitiate: { _id: "rs0", members: [{ _id: 0, host: "db:27017" }] } }],
    [{ replSetInitiate: { _id: "other" } }, 93],
    [{ setFeatureCompatibilityVersion: "8.0", confirm: true }],
    [{ setFeatureCompatibilityVersion: "4.4" }, 4926900],
    [{ fsync: 1 }],
    [{ fsync: 1, lock: true }, 115],
    [{ compact: "none" }, 26],
    [{ createRole: "own", privileges: [], roles: [] }, 115],
  ];
  for (const [command, code] of cases) {
    assert.equal((await ask({ ...command, $db: "admin" }))["code"], code, JSON.stringify(command));
  }
});

test("settings that cannot be changed are reported as they are", async (t) => {
  const ask = await mongoCommandRunner(t);
  assert.match(String((await ask({ profile: 2 }))["note"]), /no profiler/);
  assert.equal((await ask({ profile: -1 }))["was"], 0);
  const set = await ask({ setDefaultRWConcern: 1, defaultWriteConcern: { w: 1 }, $db: "admin" });
  assert.deepEqual(set["defaultWriteConcern"], { w: "majority", wtimeout: 0 });
  const { roles } = await ask({ rolesInfo: ["dbAdmin", "backup", "nope"] });
  const inherited = { roles: [], inheritedRoles: [] };
  assert.deepEqual(roles, [{ role: "dbAdmin", db: "test", isBuiltin: true, ...inherited }]);
});
