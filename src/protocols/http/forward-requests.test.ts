import assert from "node:assert/strict";
import { test } from "node:test";
import { startLeaderAndFollower } from "../../../test/support/following-server.ts";
import { cookieName } from "./console/session-cookie.ts";
import { stripStaleReadParameter } from "./forward-requests.ts";

test("forwardRequestsToLeader() proxies requests, including bodies, errors and streams", async (t) => {
  const { http, led, loseLeader, state } = await startLeaderAndFollower(t);
  const post = (path: string, body: string, headers = {}): Promise<Response> => {
    return fetch(`${http}${path}`, { method: "POST", body, headers });
  };
  const json = { "content-type": "application/json" };
  const event = JSON.stringify({ id: "a", payload: "x".repeat(200_000) });
  const published = await post("/api/v1/topics/t/events", event, json);
  assert.equal(published.status, 201, await published.text());
  assert.equal((await led.events.get("t", "a"))?.payload.length, 200_000);
  const refused = await post("/api/v1/topics/t/events", "{}", json);
  assert.equal(refused.status, 400);
  assert.match(await refused.text(), /"INVALID_ARGUMENT"/);

  const abort = new AbortController();
  const stream = await fetch(`${http}/api/v1/topics/t/subscribe`, { signal: abort.signal });
  const reader = stream.body?.getReader();
  let seen = "";
  while (!seen.includes('"id":"a"')) seen += Buffer.from((await reader?.read())?.value ?? []);
  abort.abort();

  await loseLeader();
  const lost = await fetch(`${http}/api/v1/stats`);
  assert.equal(lost.status, 503);
  assert.match(await lost.text(), /^\{"error":\{"code":"UNAVAILABLE"/);
  const query = await fetch(`${http}/query?q=SHOW+DATABASES`);
  assert.match(await query.text(), /^\{"error":"No node leads"\}$/);
  state.leads = true;
  assert.equal((await fetch(`${http}/api/v1/stats`)).status, 200);
  state.breaks = true;
  await loseLeader();
  state.leads = true;
  assert.equal((await post("/write?db=x", "m v=1")).status, 503);
});

test("forwardRequestsToLeader() serves node-specific requests and stale reads locally", async (t) => {
  const { http, old, state, loseLeader } = await startLeaderAndFollower(t);
  await old.series("db").query("CREATE DATABASE old");
  await loseLeader();
  assert.equal((await fetch(`${http}/health`)).status, 200);
  assert.equal((await fetch(`${http}/health/ready`)).status, 503);
  assert.match(await (await fetch(`${http}/metrics`)).text(), /cronosdb_cluster_leading 0/);
  const before = state.refreshed;
  const answer = await fetch(`${http}/query?stale=true&q=SHOW+DATABASES`);
  assert.match(await answer.text(), /"old"/);
  assert.equal(state.refreshed, before + 1);
  const write = await fetch(`${http}/write?db=old&stale=true`, { method: "POST", body: "m v=1" });
  assert.equal(write.status, 503);
  const result = `${http}/api/v1/topics/t/events/a/result?stale=true`;
  assert.equal((await fetch(result)).status, 503);
  assert.equal((await fetch(`${result}&waitMs=1`)).status, 503);
});

test("forwardRequestsToLeader() serves a session locally once this node has caught up", async (t) => {
  const { http, old, state } = await startLeaderAndFollower(t);
  const { token, expiresAt } = await old.users.logins.begin("default", undefined);
  const headers = { cookie: `${cookieName(new URL(http).host)}=${token}` };
  const ask = async (): Promise<unknown> => {
    const answer = await fetch(`${http}/session`, { headers });
    return ((await answer.json()) as { readonly expiresAt?: number }).expiresAt;
  };
  assert.equal(await ask(), expiresAt);
  state.catchUp = () => old.users.logins.end(token).then(() => true);
  assert.equal(await ask(), undefined);
});

test("forwardRequestsToLeader() asks the leader about a session while this node is behind", async (t) => {
  const { http, led, state } = await startLeaderAndFollower(t);
  const { token, expiresAt } = await led.users.logins.begin("default", undefined);
  const headers = { cookie: `${cookieName(new URL(http).host)}=${token}` };
  state.catchUp = async () => false;
  const answer = await fetch(`${http}/session`, { headers });
  assert.equal(((await answer.json()) as { readonly expiresAt?: number }).expiresAt, expiresAt);
});

test("a follower catches up before it treats a session as unknown", async (t) => {
  const { http, old, state } = await startLeaderAndFollower(t);
  const { token } = await old.users.logins.begin("default", undefined);
  const headers = { cookie: `${cookieName(new URL(http).host)}=${token}` };
  const find = old.users.logins.find.bind(old.users.logins);
  const { mock } = t.mock.method(old.users.logins, "find", (_: string) => find("not there yet"));
  state.catchUp = async () => {
    mock.mockImplementation(find);
    return true;
  };
  assert.equal((await fetch(`${http}/api/v1/cluster`, { headers })).status, 200);
  const found = mock.calls.slice(0, 2).map(({ result }) => result !== undefined);
  assert.deepEqual(found, [false, true]);
});

test("stripStaleReadParameter() removes only the stale parameter", () => {
  const urls = {
    "/query?stale=true": "/query",
    "/query?q=a&stale=true&db=x": "/query?q=a&db=x",
    "/query?stale=1&q=stale=true": "/query?q=stale=true",
    "/query?q=stale%3Dtrue": "/query?q=stale%3Dtrue",
    "/query?q=a&stale=false": "/query?q=a",
    "/stale=true": "/stale=true",
  };
  for (const [url, rest] of Object.entries(urls)) assert.equal(stripStaleReadParameter(url), rest);
});

test("the metrics of a follower wait for the state of events, and health checks do not", async (t) => {
  const { http, old, state } = await startLeaderAndFollower(t);
  let refreshes = 0;
  state.refreshEvents = async () => {
    await old.events.publish({ id: `e${++refreshes}`, topic: "t", payload: "x", in: 3_600_000 });
  };
  for (const path of ["/health", "/health/live", "/health/ready", "/ping", "/api/v1/cluster"])
    assert.ok((await fetch(`${http}${path}`)).ok, path);
  assert.equal(refreshes, 0);
  assert.match(await (await fetch(`${http}/metrics`)).text(), /^cronosdb_events_pending 1$/m);
});
