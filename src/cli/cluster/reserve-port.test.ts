import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { reservePort } from "./reserve-port.ts";

test("reservePort() returns distinct ports that can be listened on", async () => {
  const ports = await Promise.all(Array.from({ length: 50 }, reservePort));
  assert.equal(new Set(ports).size, ports.length);
  const server = createServer().listen(ports[0], "127.0.0.1");
  await once(server, "listening");
  server.close();
});

test("reservePort() reserves ports against other processes without keeping the process alive", async () => {
  const port = await reservePort();
  const code = `
    const server = require("node:dgram").createSocket("udp4").unref();
    server.on("error", ({ code }) => console.log(code));
    server.bind(${port}, "127.0.0.1");
    import(${JSON.stringify(new URL("reserve-port.js", import.meta.url).href)})
      .then(({ reservePort }) => reservePort());`;
  const printed = execFileSync(process.execPath, ["-e", code], { encoding: "utf8" });
  assert.equal(printed, "EADDRINUSE\n");
});
