import assert from "node:assert/strict";
import { test } from "node:test";
import { welcomeText } from "./welcome.ts";

test("welcomeText() names the data, the open ports and the next step", () => {
  const off = { ready: true, grpc: null, resp: null, udp: null, admin: null, mongo: null } as const;
  const start = { dataDir: "/srv/data", program: "npx cronosdb" };
  const text = welcomeText({ ...off, http: "127.0.0.1:8080" }, start);
  assert.match(
    text,
    /Data +\/srv\/data\n +HTTP and InfluxDB +127\.0\.0\.1:8080\nTry .* npx cronosdb shell\n/,
  );
  assert.match(
    welcomeText({ ...off, http: "0.0.0.0:81" }, start),
    /shell http:\/\/127\.0\.0\.1:81\n/,
  );
  const consoleUrl = "http://127.0.0.1:81/console/";
  assert.match(welcomeText({ ...off, http: null }, { ...start, consoleUrl }), /browser: +http:/);
  assert.doesNotMatch(welcomeText({ ...off, http: null }, start), /shell/);
});
