/** Checks that the console shows stored data exactly and in full, and that edits are lossless. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { Browser } from "playwright-core";
import { untilEqual } from "../support/until.ts";
import { consoleServer } from "./console-server.ts";
import type { ConsoleServer } from "./console-server.ts";
import { skipWithoutBrowser, startBrowser } from "./console-driver.ts";

const MINUTE = 60_000;
const HOUR = 3_600_000;

/** Canonical Extended JSON, as the server prints it. */
const everyType = [
  '"small":{"$numberLong":"5"}',
  '"large":{"$numberLong":"9223372036854775807"}',
  '"2":{"$numberInt":"2"}',
  '"1":{"$numberDouble":"1.0"}',
  '"zero":{"$numberDouble":"-0.0"}',
  '"nan":{"$numberDouble":"NaN"}',
  '"price":{"$numberDecimal":"1.10"}',
  '"date":{"$date":{"$numberLong":"1700000000123"}}',
  '"early":{"$date":{"$numberLong":"-1"}}',
  '"bytes":{"$binary":{"base64":"AP8=","subType":"80"}}',
  '"id":{"$oid":"0123456789abcdef01234567"}',
  '"stamp":{"$timestamp":{"t":1,"i":2}}',
  '"pattern":{"$regularExpression":{"pattern":"^a","options":"i"}}',
  '"least":{"$minKey":1}',
  String.raw`"text":"a\r\n\u0000"`,
  '"nothing":null',
].join(",");

let browser: Browser;
let own: ConsoleServer;

describe("data fidelity in the console", { skip: skipWithoutBrowser }, () => {
  before(async () => (own = await consoleServer((browser = await startBrowser()))));
  after(() => own.stop().finally(() => browser.close()));

  test(
    "every type survives an edit of a sibling in an object, an array or the document",
    editsTypes,
  );
  test("binary data survives an edit of a key and of a map entry", editsBytes);
  test("a document list continues after the server has dropped its cursor", resumesDocuments);
  test("schedules beyond the first response are drawn and can be found", followsSchedules);
  test("a steady load is drawn as bars of equal height, with a scale", drawsRates);
  test("the last hour ends now, and the legend is rounded", endsNow);
});

async function editsTypes(): Promise<void> {
  const { visitor, server } = own;
  const url = server.url("/api/v1/buckets/typed/documents?json=canonical");
  const objects = `"inner":{${everyType},"s":"one"},"list":[{${everyType}},"two"]`;
  let stored = `{"_id":{"$numberLong":"1"},"name":"three",${everyType},${objects}}`;
  const headers = { "content-type": "application/json" };
  assert.ok((await fetch(url, { method: "POST", headers, body: stored })).ok);
  await visitor.open("documents?bucket=typed&id=1");
  const field = visitor.page.getByRole("dialog").getByLabel("Document");
  const edits = [
    ['"one"', '"uno"'],
    ['"two"', '"due"'],
    ['"name"', '"renamed.with.dots"'],
  ] as const;
  for (const [old, typed] of edits) {
    await visitor.press("Edit…");
    await visitor.complete("Save", { Document: (await field.inputValue()).replace(old, typed) });
    stored = stored.replace(old, typed);
    assert.equal((await (await fetch(url)).text()).trim(), `{"documents":[${stored}]}`);
    await visitor.page.locator("pre", { hasText: typed }).waitFor();
  }
  await visitor.press("Edit…");
  const text = await field.inputValue();
  await own.db.bucket("typed").updateOne({}, { $push: { list: "by another client" } });
  await visitor.submit("Save", { Document: text.replace('"due"', '"lost"') });
  await visitor.sees("Not saved: the stored document differs");
}

async function editsBytes(): Promise<void> {
  const { visitor, command } = own;
  const bytes = Buffer.from([0xff, 0, 0x0d, 0x0a, 0x5c, 0x78, 0x34, 0x31]);
  const field = visitor.page.getByRole("dialog").getByLabel("Value");
  const append = async (button: string): Promise<void> => {
    await visitor.press(button);
    await visitor.complete("Save", { Value: `${await field.inputValue()}!` });
  };
  await own.db.keys.set("binary", bytes);
  await visitor.open("keys?key=binary");
  await append("Edit…");
  const base64 = Buffer.concat([bytes, Buffer.from("!")]).toString("base64");
  assert.deepEqual(await command("GET", "binary"), { base64 });
  const text = `\uFEFF\r\n\\x41${"é".repeat(20_000)}`;
  await command("ZSET", "text", text);
  await visitor.open("maps");
  await append("Edit text");
  assert.equal(await command("ZGET", "text"), `${text}!`);
}

async function resumesDocuments(): Promise<void> {
  const { visitor, db } = own;
  await db.bucket("many").insertMany(Array.from({ length: 130 }, (_, _id) => ({ _id })));
  // Requesting a page twice gives the same error as requesting it after the cursor expired.
  await visitor.page.route(/\/many\/find/, async (route) => {
    if (route.request().postData()?.includes('"after"')) await route.fetch();
    await route.continue();
  });
  await visitor.open("documents?bucket=many");
  await visitor.until('scrollTo(0, 1e9), document.querySelectorAll("[data-row]").length > 100');
  const ids = await visitor.page.locator("[data-row]").allInnerTexts();
  assert.deepEqual(ids.map(Number), [...Array(130).keys()]);
}

async function followsSchedules(): Promise<void> {
  const { visitor, db } = own;
  const { page } = visitor;
  const names = Array.from({ length: 101 }, (_, n) => `${100 + n}-job`);
  await Promise.all(
    [...names, "job"].map((name) =>
      db.events.schedule({ topic: "cron", name, cron: "0 */6 * * *", payload: "old" }),
    ),
  );
  // Imitate a busy server, which cuts a response short when it runs out of time.
  await page.route(/\/api\/v1\/schedules(?:\/runs)?\?.*limit=(?:25|15)\b/, (route) =>
    route.continue({
      url: route
        .request()
        .url()
        .replace(/limit=\d+/, "limit=10"),
    }),
  );
  await visitor.open("schedules?search=job&of=cron&name=job");
  await visitor.sees("25 of 102");
  await untilEqual(() => page.locator(".runs:has(circle)").count(), 26);
  assert.match(await page.locator("tr.open").innerText(), /^\s*job cron/);
  await visitor.follow("Next schedules");
  await visitor.sees("149-job");
  await visitor.press("New schedule");
  await visitor.submit("Save schedule", { Topic: "cron", Name: "job" });
  await visitor.sees("cron already has a schedule job");
}

async function drawsRates(): Promise<void> {
  const { visitor, db } = own;
  const start = Date.now() + HOUR;
  const event = (n: number) => {
    return { topic: "steady", id: `${n}`, at: start + n * MINUTE, payload: "x" };
  };
  await db.events.publishBatch(Array.from({ length: 1440 }, (_, n) => event(n)));
  await visitor.open("topic?topic=steady");
  await visitor.until('document.querySelector(".lane path.due")?.getAttribute("d")');
  const path = (await visitor.page.locator(".lane path.due").getAttribute("d")) ?? "";
  // The load fills only a part of the first and the last bin.
  const heights = Array.from(path.matchAll(/v([\d.]+)/g), ([, px]) => Number(px)).slice(1, -1);
  assert.ok(heights.length > 10 && Math.max(...heights) - Math.min(...heights) < 3, path);
  const labels = await visitor.page.locator(".scale text").allTextContents();
  assert.deepEqual(labels, ["100/h", "10/h", "1/h"]);
}

async function endsNow(): Promise<void> {
  const { visitor, db } = own;
  const { page } = visitor;
  const line = (host: string, minutes: number): string =>
    `cpu,host=${host} v=52.720000000000006 ${Date.now() - minutes * MINUTE}000000`;
  await db.series("gap").createDatabase();
  await db.series("gap").write([line("a", 50), line("b", 40), line("a", 30)].join("\n"));
  await visitor.open("series?db=gap#q=SELECT+v+FROM+cpu+WHERE+$range+GROUP+BY+host");
  const plot = page.locator(".u-over");
  await plot.waitFor();
  const { width = 0 } = (await plot.boundingBox()) ?? {};
  const values = async () => (await page.locator(".u-value").allTextContents()).slice(1);
  // The last point is in the middle of the hour, and nothing is at its end.
  await plot.hover({ position: { x: width / 2, y: 50 } });
  await untilEqual(values, ["52.72", ""]);
  await plot.hover({ position: { x: width - 3, y: 50 } });
  await untilEqual(values, ["", ""]);
  await visitor.press("Table");
  await visitor.sees("52.720000000000006");
}
