import assert from "node:assert/strict";
import { test } from "node:test";
import { notifyReady } from "./notify-ready.ts";

test("notifyReady() warns only if a service manager waits and cannot be notified", async () => {
  const PATH = "/no/such/folder";
  assert.equal(await notifyReady({ PATH }), undefined);
  const warning = await notifyReady({ PATH, NOTIFY_SOCKET: `${PATH}/socket` });
  assert.match(warning ?? "", /NOTIFY_SOCKET \(spawn systemd-notify ENOENT\)/);
});
