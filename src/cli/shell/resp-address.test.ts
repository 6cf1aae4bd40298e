import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRespFlag, inferRespAddress } from "./resp-address.ts";

test("inferRespAddress() trusts the port that the server reports only if there is no proxy", () => {
  const own = { http: "0.0.0.0:81", resp: "0.0.0.0:82" };
  assert.deepEqual(inferRespAddress(new URL("https://[::1]:81"), own), {
    host: "::1",
    port: 82,
    isTls: true,
  });
  assert.equal(inferRespAddress(new URL("http://db:8080"), undefined).port, 5484);
  assert.throws(() => inferRespAddress(new URL("http://db:8080"), own), /--resp HOST:PORT/);
  assert.throws(() => inferRespAddress(new URL("http://db:81"), undefined), /--resp HOST:PORT/);
  assert.throws(
    () => inferRespAddress(new URL("http://db:81"), { http: own.http }),
    /switched off/,
  );
});

test("parseRespFlag() takes TLS from its scheme, or otherwise from the HTTP URL", () => {
  const https = new URL("https://proxy");
  assert.deepEqual(parseRespFlag("db:80", https), { host: "db", port: 80, isTls: true });
  assert.deepEqual(parseRespFlag("redis://db", https), { host: "db", port: 5484, isTls: false });
  assert.throws(() => parseRespFlag("http://db", https), /Invalid --resp/);
});
