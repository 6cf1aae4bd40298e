import assert from "node:assert/strict";
import { test } from "node:test";
import { givenResp, respBeside } from "./resp-address.ts";

test("respBeside() trusts the port that the server reports only if there is no proxy", () => {
  const own = { http: "0.0.0.0:81", resp: "0.0.0.0:82" };
  assert.deepEqual(respBeside(new URL("https://[::1]:81"), own), {
    host: "::1",
    port: 82,
    isTls: true,
  });
  assert.equal(respBeside(new URL("http://db:8080"), undefined).port, 5484);
  assert.throws(() => respBeside(new URL("http://db:8080"), own), /--resp HOST:PORT/);
  assert.throws(() => respBeside(new URL("http://db:81"), undefined), /--resp HOST:PORT/);
  assert.throws(() => respBeside(new URL("http://db:81"), { http: own.http }), /switched off/);
});

test("givenResp() takes TLS from its scheme, or otherwise from the HTTP URL", () => {
  const https = new URL("https://proxy");
  assert.deepEqual(givenResp("db:80", https), { host: "db", port: 80, isTls: true });
  assert.deepEqual(givenResp("redis://db", https), { host: "db", port: 5484, isTls: false });
  assert.throws(() => givenResp("http://db", https), /Invalid --resp/);
});
