import assert from "node:assert/strict";
import { test } from "node:test";
import { FollowerServerLifecycle, emptyFollowerRows } from "./follower-server-lifecycle.ts";

test("FollowerServerLifecycle closes a stopped server, even if it was stopped while starting", async () => {
  const closed: boolean[] = [];
  const errors: string[] = [];
  const servers = new FollowerServerLifecycle({
    follow: async ({ isEmpty = false }) => ({ close: async () => void closed.push(isEmpty) }),
    onError: ({ message }) => void errors.push(message),
  });
  servers.serve(emptyFollowerRows)();
  const end = servers.serve({ ...emptyFollowerRows, isEmpty: false });
  await new Promise(setImmediate);
  assert.deepEqual(closed, [true]);
  end();
  await servers.closed();
  assert.deepEqual(closed, [true, false]);
  assert.deepEqual([...emptyFollowerRows.snapshot().range("", undefined)], []);

  const failing = new FollowerServerLifecycle({
    follow: () => Promise.reject(new Error("No port")),
    onError: ({ message }) => void errors.push(message),
  });
  failing.serve(emptyFollowerRows);
  await failing.closed();
  assert.equal(errors.length, 1);
});
