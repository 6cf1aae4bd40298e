/** Only a client that may change a topic can make its due work wait. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { SessionCallContext } from "../../src/engine/sessions/call-context.ts";
import { Engine } from "../../src/engine/engine.ts";
import { open } from "../../src/index.ts";

test("a refused command does not delay a topic", async (t) => {
  const password = "a-long-test-password";
  const listen = { http: "127.0.0.1:0", resp: "127.0.0.1:0", password };
  const db = await open(":memory:", { clock: "real", listen });
  const redis = new Redis(`redis://${db.addresses.resp}`, { enableReadyCheck: false, protocol: 2 });
  t.after(async () => {
    redis.disconnect();
    await db.close({ timeoutMs: 0 });
  });
  t.mock.method(SessionCallContext.prototype, "roomForEvents", () => Promise.resolve());
  const { mock } = t.mock.method(Engine.prototype, "announceEventCall");
  const command = ["EVENT.CANCEL", "t", "x"] as const;
  const post = async (user: string): Promise<number> => {
    const authorization = `Basic ${btoa(`${user}:${password}`)}`;
    const response = await fetch(`http://${db.addresses.http}/api/v1/command`, {
      method: "POST",
      headers: { authorization, "content-type": "application/json" },
      body: JSON.stringify({ command }),
    });
    await response.text();
    return response.status;
  };
  await assert.rejects(redis.call(...command), /NOAUTH/);
  await redis.auth(password);
  await redis.call("ACL", "SETUSER", "reader", "on", `>${password}`, "~*", "+get");
  await redis.auth("reader", password);
  await assert.rejects(redis.call(...command), /NOPERM/);
  assert.equal(await post("reader"), 403);
  assert.equal(mock.callCount(), 0);
  await post("default");
  assert.equal(mock.callCount(), 1);
});
