import assert from "node:assert/strict";
import { test } from "node:test";
import { notifySystemdReady } from "./notify-systemd-ready.ts";

test("notifySystemdReady() warns only if a service manager waits and cannot be notified", async () => {
  const PATH = "/no/such/folder";
  assert.equal(await notifySystemdReady({ PATH }), undefined);
  const warning = await notifySystemdReady({ PATH, NOTIFY_SOCKET: `${PATH}/socket` });
  assert.match(warning ?? "", /NOTIFY_SOCKET \(spawn systemd-notify ENOENT\)/);
});
