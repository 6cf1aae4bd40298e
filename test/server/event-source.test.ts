/**
 * Tests subscriptions through an EventSource, which reconnects automatically and sends its
 * last event id. Node only has EventSource behind a flag, so the client runs in a child
 * process.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { projectRoot } from "../../tools/source-tree.ts";
import { ServerProcess } from "../support/server-process.ts";
import { TcpRelay } from "../support/tcp-relay.ts";

/** The page of docs/guides/http.md, which prints the id of each event that comes. */
const manual = readFileSync(join(projectRoot, "docs/guides/http.md"), "utf8");
const [, page = ""] = /^```js page\n([^]*?)^```$/m.exec(manual) ?? [];

/** Extra code that logs the connection state and keeps the process alive while it reconnects. */
const more = `
source.onopen = () => console.log("open");
source.onerror = () => console.log(source.readyState === source.CLOSED ? "closed" : "lost");
setInterval(() => {}, 1000);
`;

/** Runs the page with extra query parameters, and returns a function that reads its output. */
function openPage(
  t: TestContext,
  address: string,
  query = "",
): (count: number) => Promise<string[]> {
  const script = page.replace(/"(\/.*)"/, (_, path) => `"http://${address}${path}${query}"`);
  const flags = ["--no-warnings", "--experimental-eventsource", "--eval", script + more];
  const child = spawn(process.execPath, flags, { stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (count) => {
    const printed: string[] = [];
    while (printed.length < count) printed.push(String((await lines.next()).value));
    return printed;
  };
}

async function publish(server: ServerProcess, ids: readonly string[]): Promise<void> {
  const response = await fetch(server.url("/api/v1/topics/news/events/batch"), {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ events: ids.map((id) => ({ id, payload: id })) }),
  });
  assert.equal(response.status, 200, await response.text());
}

test("a page that loses the server gets each event once, whenever it fired", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-page-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  let server = await ServerProcess.start(folder);
  // Node's EventSource gives up when its attempt to reconnect is refused.
  const relay = await TcpRelay.to(t, server.ready.http ?? "");
  t.after(() => server.stop("SIGKILL"));
  await publish(server, ["a", "b", "c"]);
  const all = openPage(t, relay.address);
  const latest = openPage(t, relay.address, "?from=latest");
  assert.deepEqual((await all(4)).toSorted(), ["a", "b", "c", "open"]);
  assert.deepEqual(await latest(1), ["open"]);
  const restarted = server.stop("SIGKILL").then(() => ServerProcess.start(folder));
  relay.moveTo(restarted.then(({ ready }) => ready.http ?? ""));
  assert.deepEqual([await all(1), await latest(1)], [["lost"], ["lost"]]);
  server = await restarted;
  await publish(server, ["d", "e"]);
  // The second page has seen no event yet, so it resumes from its initial position.
  for (const next of [all, latest]) {
    const printed = (await next(3)).filter((line) => line !== "lost");
    if (printed.length < 3) printed.push(...(await next(3 - printed.length)));
    assert.deepEqual(printed.toSorted(), ["d", "e", "open"]);
  }
  await publish(server, ["f"]);
  assert.deepEqual([await all(1), await latest(1)], [["f"], ["f"]]);
});
