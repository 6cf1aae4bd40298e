import assert from "node:assert/strict";
import { test } from "node:test";
import { respScenario } from "../../../test/support/resp-fixture.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { HttpRequestWarningLog, looksLikeHttp } from "./http-request.ts";

test("looksLikeHttp() recognizes the start of an HTTP request", () => {
  const names = ["POST", "Host:", "host", "GET", "posts", ""];
  assert.deepEqual(
    names.map((name) => looksLikeHttp(Buffer.from(name))),
    [true, true, false, false, false, false],
  );
});

test("HttpRequestWarningLog logs at most once a minute", async () => {
  const told: string[] = [];
  const clock = new SimulatedClock();
  const warning = new HttpRequestWarningLog(clock, ({ message }) => told.push(message));
  for (const address of ["a", "b"]) warning.closed(address);
  await clock.advance(60_000);
  warning.closed("c");
  assert.deepEqual(
    told.map((text) => text.slice(16, 17)),
    ["a", "c"],
  );
});

for (const start of ["POST / HTTP/1.1", "PUT / HTTP/1.1\r\nHost: x"]) {
  respScenario(
    `an HTTP request with ${start.slice(0, 4)} runs no command`,
    async ({ connect, faults }, client) => {
      client.send(`${start}\r\nContent-Length: 9\r\n\r\nput a 1\r\n`);
      await client.expectEnd();
      const other = await connect();
      await other.check("fetch a", "$-1\r\n");
      other.close();
      assert.equal(faults.length, 1);
    },
  );
}
