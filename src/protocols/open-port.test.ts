import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { openPort } from "./open-port.ts";

/** This is more than Node's default backlog of 511. */
const CLIENT_COUNT = 600;
const limitFile = "/proc/sys/net/core/somaxconn";
const systemMax = existsSync(limitFile) ? Number(readFileSync(limitFile, "utf8")) : 0;
const skip = systemMax < CLIENT_COUNT && "The system limits the backlog of a port";

test("openPort() keeps a burst of connections while the thread is busy", { skip }, async (t) => {
  const opened = await openPort(
    { host: "127.0.0.1", port: 0 },
    { accept: (socket) => void socket.destroy(), acceptRelayed() {} },
  );
  t.after(() => opened.close());
  const clients = `
    let left = ${CLIENT_COUNT};
    for (let count = 0; count < ${CLIENT_COUNT}; count++) {
      require("node:net").connect(${opened.port}, "127.0.0.1", () => --left || process.exit(0));
    }`;
  // This thread accepts nothing until the clients have exited.
  const { status } = spawnSync(process.execPath, ["-e", clients], { env: {}, timeout: 60_000 });
  assert.equal(status, 0);
});
