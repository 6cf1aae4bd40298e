/** Loads a rule file into a real server, and follows its alerts through SIGKILL. */
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "../../src/index.ts";
import { alertEventsOf, describeAlertEvent } from "../support/rule-fixture.ts";
import { runCommand, ServerProcess } from "../support/server-process.ts";
import { until } from "../support/until.ts";

const rooms = 300;
const ruleFile = `groups:\r
- name: g\r
  interval: 1s
  rules:
  - { record: "room:temp", expr: "last_over_time(temp[1d])" }
  - { alert: Hot, expr: "room:temp > 30", labels: { team: a }, annotations: { text: "it's\\n{{ $value }}" } }
`;

test("the alerts of a rule file fire once and resolve once through kill -9", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-rules-"));
  let server = await ServerProcess.start(join(directory, "data"));
  t.after(() => server.stop("SIGKILL").then(() => rm(directory, { recursive: true })));
  const crash = async (): Promise<void> => {
    await server.stop("SIGKILL");
    server = await ServerProcess.start(join(directory, "data"));
  };
  const send = (path: string, init?: RequestInit) => fetch(server.url(path), init);
  const api = "/prometheus/db/api/v1";
  const get = async (path: string) => JSON.parse(await (await send(api + path)).text());
  await send("/query?q=CREATE+DATABASE+db", { method: "POST" });
  const body = Array.from({ length: rooms }, (_, n) => `temp,room=${n} value=31`).join("\n");
  await send("/write?db=db", { method: "POST", body });

  const [bad, good] = [join(directory, "bad.yml"), join(directory, "good.yml")];
  await writeFile(bad, "group: []");
  await writeFile(good, `\ufeff${ruleFile}`, "utf16le");
  const exit = await runCommand([
    "rules",
    bad,
    good,
    "--db=db",
    "--topic=t",
    "--server",
    server.url(""),
  ]);
  assert.deepEqual([exit.code, exit.stdout], [1, "Loaded good.yml\n"]);
  assert.match(exit.stderr, /"bad.yml" at line 1.*unknown field/);
  await crash();

  const [group] = await until(async () => {
    const { groups } = (await get("/rules?type=alert")).data;
    return groups[0].rules[0].health === "ok" && groups;
  });
  const [{ name, type, state, alerts }] = group.rules;
  assert.deepEqual([group.file, name, type, state], ["good.yml", "Hot", "alerting", "firing"]);
  assert.deepEqual([alerts.length, alerts[0].annotations], [rooms, { text: "it's\n31" }]);
  assert.deepEqual(await get("/alerts"), { status: "success", data: { alerts } });
  assert.deepEqual((await get("/rules?file[]=other")).data, { groups: [] });
  assert.deepEqual((await get('/rules?match[]={team="b"}')).data, { groups: [] });
  const matched = await get('/rules?match[]={team="b"}&match[]={team=~"a.*"}');
  assert.equal(matched.data.groups[0].rules.length, 1);
  assert.equal((await get("/rules?type=other")).errorType, "bad_data");
  assert.equal((await send(`${api}/rules/good.yml`, { method: "POST" })).status, 400);
  const latin = await send(`${api}/rules/a`, {
    method: "POST",
    body: Buffer.from("# 20 °C", "latin1"),
  });
  assert.match(await latin.text(), /must be UTF-8: line 1, column 6/);
  assert.match(await (await send("/api/v1/query?query=1")).text(), /under \/prometheus\/DATABASE/);

  const earlier = "groups: [{ name: old, rules: [{ record: r, expr: up }] }]";
  await send(`${api}/rules/x%2Fgood.yml`, { method: "POST", body: earlier });
  await writeFile(good, "");
  const prefixed = await runCommand([
    "rules",
    good,
    "--db=db",
    "--prefix=x/",
    `--server=${server.url("")}`,
  ]);
  assert.match(prefixed.stdout, /^Loaded x\/good.yml. Removed these groups .*: old\n$/);
  assert.equal((await get("/alerts")).data.alerts.length, rooms);

  assert.equal((await send(`${api}/rules/good.yml`, { method: "DELETE" })).status, 204);
  await crash();
  const db = await connect(String(server.ready.grpc));
  const events = await until(async () => {
    const all = await alertEventsOf(db.events);
    return all.length >= 2 * rooms && all.map(describeAlertEvent);
  }).finally(() => db.close());
  assert.deepEqual([events.length, new Set(events).size], [2 * rooms, 2 * rooms]);
});
