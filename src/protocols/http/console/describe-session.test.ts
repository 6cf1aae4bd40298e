import assert from "node:assert/strict";
import { test } from "node:test";
import { BrowserPage } from "../../../../test/support/browser.ts";
import { startInProcessServer } from "../../../../test/support/in-process-server.ts";
import { routes } from "../routes.ts";
import type { InferSchemaValue } from "../schema.ts";
import type { SessionSchema } from "./describe-session.ts";

type Described = InferSchemaValue<typeof SessionSchema>;

test("a session reports its user, namespaces and time-series privileges", async (t) => {
  const { http } = await startInProcessServer(t);
  const admin = new BrowserPage(http);
  const brief = async (page: BrowserPage, query = "") => {
    const told = (await page.ask(`GET /session${query}`)).json<Described>();
    return [told.user, told.isProtected, told.namespace, String(told.namespaces), told.series];
  };
  for (const name of ["team.a", "other"]) await admin.command("NAMESPACE", "CREATE", name);
  const all = "global,other,team,team.a";
  assert.deepEqual(await brief(admin), ["default", false, "global", all, "admin"]);
  const rules = "on >pw resetnamespaces ns:team* home:team".split(" ");
  await admin.command("ACL", "SETUSER", "änn", ...rules);
  await admin.query("CREATE DATABASE db; CREATE USER bob WITH PASSWORD 'pw'");
  await admin.query("GRANT WRITE ON db TO bob");
  await admin.command("CONFIG", "SET", "requirepass", "secret");
  assert.deepEqual(await brief(admin), [undefined, true, "global", "", "none"]);
  const ann = new BrowserPage(http);
  const bob = new BrowserPage(http);
  await ann.logIn("änn", "pw");
  assert.deepEqual(await brief(ann), ["änn", true, "team", "team,team.a", "none"]);
  assert.equal((await brief(ann, "?namespace=team.a"))[2], "team.a");
  await bob.logIn("bob", "pw");
  assert.deepEqual(await brief(bob), ["bob", true, "global", "global", "write"]);
  assert.equal(await bob.status("POST /write?db=db", "m v=1"), 204);
});

test("with --auth-enabled time series need a login, even if nothing else does", async (t) => {
  const page = new BrowserPage((await startInProcessServer(t, { "auth-enabled": "true" })).http);
  await page.query("CREATE USER root WITH PASSWORD 'pw' WITH ALL PRIVILEGES");
  assert.equal((await page.logIn("default", "")).json<Described>().series, "none");
  assert.equal((await page.query("SHOW USERS")).status, 401);
  assert.equal((await page.logIn("root", "pw")).json<Described>().series, "admin");
  assert.equal((await page.query("SHOW USERS")).status, 200);
});

test("@observe can read everything except payloads and values, and cannot write", async (t) => {
  const { http } = await startInProcessServer(t, { requirepass: "pw" });
  const admin = new BrowserPage(http);
  await admin.logIn("default", "pw");
  await admin.ask("POST /api/v1/topics/t/events", { id: "a", payload: "secret" });
  await admin.command("ACL", "SETUSER", "eye", "on", "nopass", "~*", "+@observe");
  const eye = new BrowserPage(http);
  const { may, commands } = (await eye.logIn("eye", "")).json<Described>();
  const looks = /^(?:list|get|search|preview|replay|watchTopic|runCommand)|Session$/;
  assert.deepEqual(
    may.filter((name) => !looks.test(name)),
    [],
  );
  const reading = routes.filter(({ name }) => /^(?:list|get|search)/.test(name));
  const refused = reading.map(({ name }) => name).filter((name) => !may.includes(name));
  const runs = "searchWorkflowRuns,listWorkflowRuns,getWorkflowRun";
  const histories = "listWorkflowSteps,listWorkflowSignals,listStoredWorkflowSteps";
  assert.equal(String(refused), `${runs},${histories},getDocument,listSeriesKeys,getBackup`);
  assert.match(String(commands), /^(?:(?:event|bucket)\.[\w|]+,?|schedule\.list,)+$/);
  for (const { name, path } of reading) {
    const url = path.replace("{topic}", "t").replaceAll(/\{\w+\}/g, "a");
    const { status, text } = await eye.ask(`GET ${url}`);
    assert.equal(status !== 403, may.includes(name), name);
    if (name !== "getOpenApi") assert.doesNotMatch(text, /secret|"payload"/, name);
  }
  assert.match((await eye.command("EVENT.GET", "t", "a")).text, /"payload":""/);
  await admin.command("ACL", "SETUSER", "eye", "+@payloads");
  assert.match((await eye.command("EVENT.GET", "t", "a")).text, /"payload":"secret"/);
  assert.ok((await eye.ask("GET /session")).json<Described>().may.includes("payloads"));
});
