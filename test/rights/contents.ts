/** Fills the test server with data of every kind, and dumps its state to detect changes. */
import assert from "node:assert/strict";
import { accessScopes } from "./scopes.ts";
import type { AccessScope } from "./scopes.ts";
import type { RequestsByProtocol } from "./requests.ts";
import type { PermissionsServer } from "./permissions-server.ts";

/** The requests that create the test data of one scope. */
const filling: RequestsByProtocol = {
  resp: [
    "NAMESPACE CREATE {namespace}.old",
    "SET {key} text",
    "SET {number} 1",
    "SADD {set} a b",
    "ZADD {zset} 1 a 2 b",
    "XADD {stream} 1 field text",
    "XGROUP CREATE {stream} g 0",
    "RPUSH {list} a b",
    "HSET {hash} field text count 1",
    "ZSET {entry} text",
    "ZSET.I64 {i64} 1",
    "ZSET.F64 {f64} 1",
    "ZSET.D128 {d128} 1",
    "EVENT.PUBLISH {topic} later AT 4000000000000 x",
    "BUCKET.CREATE {bucket}",
    "BUCKET.INDEX CREATE {bucket} " +
      '{"$vector":{"field":"place","dimensions":2,"distance":"cosine"}}',
    'BUCKET.INSERT {bucket} DOCS {"size":1,"place":[1,2]}',
  ],
  http: [
    ["PUT /api/v1/bindings/{name}", { topic: "{prefix}quiet", bucket: "{bucket}" }],
    ["PUT /api/v1/topics/{topic}", { ackTimeoutMs: 600_000, retryBackoffMs: 600_000 }],
    "PUT /api/v1/topics/{topic}/groups/{group}",
    ["POST /api/v1/workflows/{workflow}/runs", { id: "{id}" }],
    ["PUT /api/v1/topics/{topic}/schedules/{name}", { cron: "0 0 1 1 *", payload: "x" }],
  ],
};

const fillingSeries: RequestsByProtocol = {
  http: [["POST /write?db={db}", "boiler,room=cellar v=1 1\ngauge v=1 1"]],
  influxql: [
    "CREATE RETENTION POLICY short ON plant DURATION 1d REPLICATION 1",
    "CREATE CONTINUOUS QUERY hourly ON plant BEGIN " +
      "SELECT mean(v) INTO hours FROM boiler GROUP BY time(1h) END",
  ],
};

const lookingAtPlace: RequestsByProtocol = {
  resp: [
    "MGET {key} {number}",
    "SMEMBERS {set}",
    "ZRANGE {zset} 0 -1 WITHSCORES",
    "XINFO STREAM {stream} FULL",
    "LRANGE {list} 0 -1",
    "HGETALL {hash}",
    "EVENT.PENDING {topic}",
    "EVENT.STATE {topic} due",
    "BUCKET.QUERY {bucket} {}",
    "EVENT.STATE workflow.{workflow} {id}",
    "EVENT.STATE workflow.{workflow} new",
    "BUCKET.INDEX LIST {bucket}",
  ],
};

const lookingAtNamespace: RequestsByProtocol = {
  resp: ["SCAN 0 COUNT 1000", "ZGETRANGE * *", "BUCKET.LIST"],
  http: ["GET /api/v1/topics", "GET /api/v1/groups", "GET /api/v1/schedules"],
};

const lookingAtAll: RequestsByProtocol = {
  resp: ["ACL LIST", "CONFIG GET *", "NAMESPACE LIST team", "NAMESPACE LIST"],
  influxql: [
    "SHOW DATABASES; SHOW RETENTION POLICIES; SHOW CONTINUOUS QUERIES; SHOW SUBSCRIPTIONS; " +
      "SHOW USERS; SHOW GRANTS FOR dashboard; SHOW API KEYS; SHOW BINDINGS; SELECT * FROM /.*/",
  ],
};

/** One scope from each of the two namespaces. */
const first = accessScopes.at(0) ?? assert.fail();
const last = accessScopes.at(-1) ?? assert.fail();

/** Creates the test data in every scope, and returns the scopes with an open delivery each. */
export async function createTestData(server: PermissionsServer): Promise<readonly AccessScope[]> {
  for (const place of accessScopes) await server.runAsAdmin(filling, place);
  await server.runAsAdmin(fillingSeries, last);
  return Promise.all(accessScopes.map((place) => server.deliver(place, "due")));
}

/** Returns a text dump of all state that a request could have changed. */
export async function dumpServerState(server: PermissionsServer): Promise<readonly string[]> {
  const texts = await Promise.all([
    ...accessScopes.map((place) => server.runAsAdmin(lookingAtPlace, place)),
    ...[first, last].map((place) => server.runAsAdmin(lookingAtNamespace, place)),
    server.runAsAdmin(lookingAtAll, last),
  ]);
  return texts.flat();
}
