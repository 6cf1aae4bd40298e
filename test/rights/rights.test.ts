/**
 * Tests the permissions of every operation, over every protocol, for users with different rules.
 * The table is in the *-operations.ts files, and requirements.ts defines its requirements.
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { dumpServerState, createTestData } from "./contents.ts";
import { documentOperations } from "./document-operations.ts";
import { eventOperations } from "./event-operations.ts";
import { keyOperations } from "./key-operations.ts";
import { mongoOperations } from "./mongo-operations.ts";
import { permissionRequirements } from "./requirements.ts";
import type { RequirementName } from "./requirements.ts";
import type { PermissionRow } from "./operation.ts";
import type { AccessScope } from "./scopes.ts";
import { registeredOperations } from "./registries.ts";
import { requestsOf } from "./requests.ts";
import { PermissionsServer } from "./permissions-server.ts";
import { seriesOperations } from "./series-operations.ts";
import { serverOperations } from "./server-operations.ts";
import { findSessionMismatches } from "./sessions.ts";
import { runTrials, trialsOf } from "./trials.ts";

const files: readonly (readonly [file: string, table: readonly PermissionRow[]])[] = [
  ["key-operations.ts", keyOperations],
  ["document-operations.ts", documentOperations],
  ["mongo-operations.ts", mongoOperations],
  ["event-operations.ts", eventOperations],
  ["series-operations.ts", seriesOperations],
  ["server-operations.ts", serverOperations],
];
const rows = files.flatMap(([, table]) => table);

let server: PermissionsServer;
let places: readonly AccessScope[];

before(async () => {
  server = await PermissionsServer.start();
  places = await createTestData(server);
});
after(() => server.stop());

test("every operation of the product has a row, and every row an operation", () => {
  const asked = new Set([
    // This rpc only carries the DataService operations, which have their own rows.
    "rpc DataService.Call",
    // This rpc carries other rpcs, each authenticated separately (envelopes/served-call.test.ts).
    "rpc EnvelopeService.Exchange",
    ...rows.flatMap(requestsOf).map(({ kind, name }) => `${kind} ${name}`),
    ...rows.flatMap(({ events = [] }) => {
      return events.map((name) => `member of the API of events ${name}`);
    }),
  ]);
  const served = new Set(
    Object.entries(registeredOperations).flatMap(([kind, names]) => {
      return names.map((name) => `${kind} ${name}`);
    }),
  );
  const missing = [...served]
    .filter((name) => !asked.has(name))
    .map((name) => {
      return `${name}: add it to a row of test/rights/*-operations.ts, or a row that says who may`;
    });
  const unknown = [...asked]
    .filter((name) => !served.has(name))
    .map((name) => {
      return `${name}: the product has none; take it out of test/rights/*-operations.ts`;
    });
  assert.deepEqual([...missing, ...unknown], []);
});

test("GET /session reports the permissions that each user really has", async () => {
  assert.deepEqual(await findSessionMismatches(server, rows, places), []);
});

for (const [file, table] of files) {
  test(`${file}: unauthorized requests are refused and change nothing`, async () => {
    const faults: string[] = [];
    let contents = await dumpServerState(server);
    for (const row of table) {
      const count = faults.length;
      const refused = trialsOf(row, places).filter(({ wanted }) => wanted !== "allowed");
      faults.push(...(await runTrials(server, refused)));
      if (isReading(row.needs)) continue;
      const now = await dumpServerState(server);
      const changed = now.filter((text, at) => text !== contents[at]);
      contents = now;
      // A request that was not refused may have changed something.
      if (changed.length === 0 || faults.length > count) continue;
      faults.push(`${row.does} changed ${changed.join("\n")}`);
    }
    assert.deepEqual(faults, []);
  });
}

for (const [file, table] of files) {
  test(`${file}: authorized requests are allowed`, async () => {
    const faults: string[] = [];
    for (const row of table) {
      const allowed = trialsOf(row, places).filter(({ wanted }) => wanted === "allowed");
      for (const trials of row.isSequence ? allowed.map((trial) => [trial]) : [allowed])
        faults.push(...(await runTrials(server, trials)));
    }
    assert.deepEqual(faults, []);
  });
}

function isReading(name: RequirementName): boolean {
  const { categories = [], series } = permissionRequirements[name];
  return categories.includes("read") || (series === "READ" && categories.length === 0);
}
