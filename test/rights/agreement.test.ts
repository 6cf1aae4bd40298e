/**
 * Checks that every protocol applies permissions, pauses, limits and auditing as the operation
 * table specifies. The requests come from the *-operations.ts files.
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { OperationDefinition } from "../../src/engine/operations/operation.ts";
import { isWritingQuery } from "../../src/engine/operations/series-operations.ts";
import { operationsByName } from "../../src/engine/operations/table.ts";
import { encodeDataValue } from "../../src/protocols/grpc/messages/data-values.ts";
import { encodeObject } from "../support/documents-fixture.ts";
import { createTestData } from "./contents.ts";
import { documentOperations } from "./document-operations.ts";
import { eventOperations } from "./event-operations.ts";
import { keyOperations } from "./key-operations.ts";
import { mongoOperations } from "./mongo-operations.ts";
import { transactRequest } from "./operation.ts";
import type { AccessScope } from "./scopes.ts";
import { requestsOf } from "./requests.ts";
import type { ProtocolRequest } from "./requests.ts";
import { PermissionsServer } from "./permissions-server.ts";
import { seriesOperations } from "./series-operations.ts";
import { operationForRequest } from "./table-rows.ts";
import { password, users } from "./users.ts";
import type { TestUser } from "./users.ts";

const [administrator = assert.fail()] = users;
const offered = [keyOperations, documentOperations, mongoOperations, eventOperations]
  .flatMap((table) => table.flatMap(requestsOf))
  .flatMap((request) => {
    const row = operationForRequest(request);
    return row === undefined ? [] : [{ request, row }];
  });

let server: PermissionsServer;
let place: AccessScope;
let userCount = 0;

before(async () => {
  server = await PermissionsServer.start();
  place = (await createTestData(server)).at(-1) ?? assert.fail();
});
after(() => server.stop());

async function manage(line: string): Promise<string> {
  return (await server.runAsAdmin({ resp: [line] }, place)).join();
}

async function userWith(rules: string): Promise<TestUser> {
  const name = `user${++userCount}`;
  await manage(`ACL SETUSER ${name} on >${password} ${rules}`);
  return { label: name, credentials: { kind: "password", name } };
}

/** Sends the requests as `user` and returns those whose outcome differs from `wanted`. */
async function otherThan(wanted: string, user: TestUser, requests: readonly ProtocolRequest[]) {
  const others: string[] = [];
  for (const request of requests) {
    const { outcome, request: sent } = await server.ask(request, user, place);
    if (outcome !== wanted) others.push(`${outcome}: ${sent}`);
  }
  return others;
}

/** Builds a request with the same pipeline for every protocol. */
function aggregations(...pipeline: readonly object[]): readonly ProtocolRequest[] {
  const values = ["{bucket}", encodeObject({ pipeline })];
  const command = ["BUCKET.AGGREGATE", "{bucket}", JSON.stringify(pipeline)];
  return requestsOf({
    resp: [command.join(" ")],
    http: [
      ["POST /api/v1/buckets/{bucket}/aggregate", { pipeline }],
      `GET /api/v1/buckets/{bucket}/aggregate?pipeline=${encodeURIComponent(command[2] ?? "")}`,
    ],
    grpc: [
      ["DataService.AggregateDocuments", { arguments: values.map(encodeDataValue) }],
      transactRequest("bucket.aggregate", ...values),
    ],
    mongo: [{ aggregate: "{bucket}", pipeline, cursor: {} }],
  });
}

test("the requests cover every command of the table", () => {
  const covered = new Set(offered.map(({ row }) => row.rule.command));
  const all = new Set(Array.from(operationsByName.values(), ({ rule }) => rule.command));
  assert.deepEqual(
    [...all].filter((command) => !covered.has(command)),
    [],
  );
});

test("a rule that denies an operation denies it over every protocol", async () => {
  const commands = [...new Set(offered.map(({ row }) => row.rule.command))];
  const faults: string[] = [];
  // Each user is denied a share of the commands: logins cost more than requests.
  for (const share of [0, 1, 2]) {
    const denied = commands.filter((_, at) => at % 3 === share);
    const user = await userWith(`+@all ~* allnamespaces -${denied.join(" -")}`);
    const own = offered.filter(({ row }) => denied.includes(row.rule.command));
    faults.push(
      ...(await otherThan(
        "refused",
        user,
        own.map(({ request }) => request),
      )),
    );
  }
  assert.deepEqual(faults, []);
});

test("a pipeline needs permission for every bucket it accesses, over every protocol", async () => {
  const cases = [
    ["+bucket.aggregate +@connection +@transaction", { $out: "other" }],
    ["+@all -bucket.update", { $merge: "other" }],
    ["+@all -bucket.query", { $unionWith: "other" }],
  ] as const;
  for (const [rules, stage] of cases) {
    const user = await userWith(`${rules} ~*`);
    assert.deepEqual(await otherThan("refused", user, aggregations(stage)), []);
    assert.deepEqual(await otherThan("allowed", user, aggregations({ $match: {} })), []);
  }
});

test("MongoDB's commands need the permissions for all that they read and write", async () => {
  const changes = (options: object) => ({ pipeline: [{ $changeStream: options }], cursor: {} });
  const joined = { aggregate: "{bucket}", pipeline: [{ $unionWith: "secret" }], cursor: {} };
  const cases = [
    ["~pub:*", { aggregate: 1, ...changes({}) }],
    ["~* ns:admin", ["admin", { aggregate: 1, ...changes({ allChangesForCluster: true }) }]],
    ["~* -bucket.watch", { aggregate: "{bucket}", ...changes({}) }],
    ["~pub:*", { explain: joined }],
    ["~* -bucket.remove", { drop: "absent" }],
  ] as const;
  for (const [rules, command] of cases) {
    const requests = requestsOf({ mongo: [command] });
    assert.deepEqual(await otherThan("refused", await userWith(`+@all ${rules}`), requests), []);
    assert.deepEqual(await otherThan("allowed", administrator, requests), []);
  }
});

test("+@observe allows the same operations over every protocol", async () => {
  const user = await userWith("+@observe +@connection ~*");
  const ofBuckets = offered.filter(({ row }) => row.rule.categories.includes("document"));
  const requestsWith = (isObserving: boolean) =>
    ofBuckets.flatMap(({ row, request }) => {
      return row.rule.categories.includes("observe") === isObserving ? [request] : [];
    });
  assert.deepEqual(await otherThan("allowed", user, requestsWith(true)), []);
  assert.deepEqual(await otherThan("refused", user, requestsWith(false)), []);
});

test("limits reject every operation except those that release a resource", async () => {
  const user = await userWith("+@all ~* allnamespaces");
  // Log in before the limit applies. One large request then uses up many minutes' allowance.
  await otherThan("allowed", user, requestsOf({ mongo: [{ ping: 1 }] }));
  const limit = [`PUT /api/v1/limits/users/${user.label}`, { bytesPerSecond: 1 }] as const;
  await server.runAsAdmin({ http: [limit] }, place);
  await otherThan("allowed", user, requestsOf({ resp: [`GET ${"k".repeat(4000)}`] }));
  const faults: string[] = [];
  for (const { request, row } of offered) {
    // An empty message has no bytes.
    if (request.kind === "rpc" && Object.keys(request.message).length === 0) continue;
    const { text, request: sent } = await server.ask(request, user, place);
    const isRejected = text.includes("Limit of user");
    if (isRejected === (row.isUnlimited === true)) faults.push(`${sent}: ${text.slice(0, 100)}`);
  }
  assert.deepEqual(faults, []);
});

/** Sends the request while writes are paused, and reports whether it was blocked. */
async function isHeld(request: ProtocolRequest): Promise<boolean> {
  await manage("CLIENT PAUSE 600000 WRITE");
  let isAnswered = false;
  const answered = server.ask(request, administrator, place).then(() => (isAnswered = true));
  let isWaiting = false;
  const isKnown = (): boolean => isAnswered || isWaiting;
  while (!isKnown()) isWaiting = /paused_clients:[1-9]/.test(await manage("INFO clients"));
  await manage("CLIENT UNPAUSE");
  await answered;
  return isWaiting;
}

async function wronglyHeld(cases: readonly (readonly [ProtocolRequest, writes: boolean])[]) {
  const faults: string[] = [];
  for (const [request, writes] of cases) {
    if ((await isHeld(request)) !== writes) faults.push(`${writes}: ${JSON.stringify(request)}`);
  }
  return faults;
}

test("changes have the same audit entry over every protocol", async () => {
  const newest = async () => {
    const [text = ""] = await server.runAsAdmin({ http: ["GET /api/v1/changes?limit=1"] }, place);
    return text;
  };
  const entries = new Map<OperationDefinition, Map<string, string>>();
  for (const { request, row } of offered.filter((each) => each.row.audit !== undefined)) {
    const byKind = entries.get(row) ?? new Map<string, string>();
    if (byKind.has(request.kind)) continue;
    const own = { ...place, names: { ...place.names, topic: `audited-${++userCount}` } };
    await server.runAsAdmin({ http: auditFixture }, own);
    const old = await newest();
    await server.ask(request, administrator, own);
    const now = await newest();
    const [, entry = ""] = now === old ? [] : (/"operation":"([^"]+)"/.exec(now) ?? []);
    entries.set(row, byKind.set(request.kind, entry));
  }
  const texts = Array.from(entries.values(), (byKind) => [...new Set(byKind.values())]);
  assert.deepEqual(
    texts.filter((each) => each.length > 1),
    [],
  );
  assert.ok(texts.flat().includes("paused the group"), String(texts));
});

const auditFixture = [
  ["POST /api/v1/topics/{topic}/events", { id: "later", at: 4e12, payload: "x" }],
  "PUT /api/v1/topics/{topic}/groups/{group}",
  ["PUT /api/v1/topics/{topic}/schedules/{name}", { cron: "@yearly", payload: "x" }],
] as const;

test("CLIENT PAUSE WRITE blocks exactly the operations that write", async () => {
  const writing = aggregations({ $out: "other" }).map((request) => [request, true] as const);
  const rows = offered.map(({ request, row }) => [request, row.writes([])] as const);
  const reading = aggregations({ $match: {} }).map((request) => [request, false] as const);
  assert.deepEqual(await wronglyHeld([...writing, ...reading, ...rows]), []);
});

test("CLIENT PAUSE WRITE blocks exactly the statements that write", async () => {
  const statements = seriesOperations.flatMap(requestsOf).flatMap((request) => {
    if (request.kind !== "InfluxQL statement") return [];
    return [[request, isWritingQuery(request.text)] as const];
  });
  const held = statements.flatMap(([{ name }, writes]) => (writes ? [name] : []));
  for (const name of ["drop database", "select", "delete"]) assert.ok(held.includes(name), name);
  assert.deepEqual(await wronglyHeld(statements), []);
});
