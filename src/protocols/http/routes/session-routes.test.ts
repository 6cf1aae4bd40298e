import assert from "node:assert/strict";
import { test } from "node:test";
import { finished } from "node:stream/promises";
import { basicAuthHeaders, BrowserPage } from "../../../../test/support/browser.ts";
import { startInProcessServer } from "../../../../test/support/in-process-server.ts";

const protection = { requirepass: "secret" };

test("a login is valid for all paths until logout", async (t) => {
  const { http } = await startInProcessServer(t, protection);
  const page = new BrowserPage(http);
  const statuses = async (): Promise<readonly number[]> => {
    const answers = [
      await page.ask("GET /api/v1/topics"),
      await page.query("CREATE DATABASE db"),
      await page.ask("POST /write?db=db", "m v=1"),
      await page.ask("GET /api/v1/series/databases/db/keys"),
    ];
    assert.ok(answers.every(({ headers }) => headers["www-authenticate"] === undefined));
    return answers.map(({ status }) => status);
  };
  assert.deepEqual(await statuses(), [401, 401, 401, 401]);
  const { headers } = await page.logIn("default", "secret");
  const form = /^cronosdb-\w{8}=[\w.-]+; Max-Age=86400; HttpOnly; SameSite=Strict$/;
  assert.match(String(headers["set-cookie"]), form);
  assert.deepEqual(await statuses(), [200, 200, 204, 200]);
  const { cookie } = page;
  const stream = await page.openTab({}).open("GET /api/v1/topics/t/subscribe");
  assert.equal(stream.statusCode, 200);
  assert.match(String((await page.ask("DELETE /session")).headers["set-cookie"]), /=; Max-Age=0/);
  page.cookie = cookie;
  assert.deepEqual(await statuses(), [401, 401, 401, 401]);
  await assert.rejects(finished(stream.resume()));
});

test("a wrong password is rejected and logged; GET /session is never rejected", async (t) => {
  const { http, logged } = await startInProcessServer(t, protection);
  const { status, headers } = await new BrowserPage(http).logIn("default", "wrong");
  assert.deepEqual([status, headers["set-cookie"]], [401, undefined]);
  assert.match(String(logged), /Login from 127.* refused: wrong password for user "default"/);
  for (const [password, user] of [
    ["wrong", undefined],
    ["secret", "default"],
  ]) {
    const answer = await new BrowserPage(http, basicAuthHeaders("default", password ?? "")).ask(
      "GET /session",
    );
    assert.deepEqual([answer.status, answer.json()["user"]], [200, user]);
  }
});

test("a user may change its own password, which ends its sessions", async (t) => {
  const page = new BrowserPage((await startInProcessServer(t, protection)).http);
  await page.logIn("default", "secret");
  assert.equal((await page.command("CONFIG", "SET", "requirepass", "nëw")).status, 200);
  assert.equal(await page.status("GET /api/v1/topics"), 401);
  await page.logIn("default", "nëw");
  assert.equal(await page.status("GET /api/v1/topics"), 200);
});

test("the cookie is Secure behind HTTPS, and leaves those of other servers alone", async (t) => {
  const one = await startInProcessServer(t, protection);
  const two = await startInProcessServer(t, protection);
  const first = new BrowserPage(one.http, { "x-forwarded-proto": "https, http" });
  assert.match(String((await first.logIn("default", "secret")).headers["set-cookie"]), /; Secure$/);
  const second = first.openTab({}, two.http);
  assert.equal((await second.logIn("default", "secret")).headers["set-cookie"]?.length, 1);
  assert.notEqual(first.cookie?.split("=")[0], second.cookie?.split("=")[0]);
  for (const { http } of [one, two]) {
    const both = new BrowserPage(http, {}, `a=b; ${first.cookie}; ${second.cookie}`);
    assert.equal(await both.status("GET /api/v1/topics"), 200);
  }
});
