import assert from "node:assert/strict";
import { test } from "node:test";
import { basicAuthHeaders, BrowserPage } from "../../../test/support/browser.ts";
import { GrpcCaller } from "../../../test/support/grpc-caller.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";

interface Changes {
  readonly changes: readonly Readonly<Record<string, string>>[];
  readonly next?: string;
}

async function listed(page: BrowserPage, query = ""): Promise<readonly string[]> {
  const { changes } = (await page.ask(`GET /api/v1/changes?${query}`)).json<Changes>();
  return changes.map(({ time: _, ...change }) => Object.values(change).join(" | ")).toReversed();
}

test("the audit log lists changes from all protocols to users who may see them", async (t) => {
  const { http, grpc } = await startInProcessServer(t);
  const admin = new BrowserPage(http);
  await admin.command("ACL", "SETUSER", "ann", "on", ">secret", "+@all", "-@admin", "~a*");
  const ann = new BrowserPage(http, {
    ...basicAuthHeaders("ann", "secret"),
    "cronos-console": "1",
  });
  for (const id of ["x", "y", "z"]) {
    await ann.ask("POST /api/v1/topics/a/events", { id, payload: "x", delayMs: 3_600_000 });
  }
  await ann.ask("DELETE /api/v1/topics/a/events/x");
  await ann.command("EVENT.CANCEL", "a", "y", "z");
  const caller = new GrpcCaller(grpc);
  t.after(() => caller.close());
  await caller.call("ConsumerGroupService", "PauseGroup", { topic: "a", group_id: "g" });
  const position = { topic: "a", group_id: "g", offset: 0 };
  await caller.call("ConsumerGroupService", "CommitOffset", position);
  await admin.ask("POST /api/v1/topics/other/pause");
  await admin.query("CREATE USER bob WITH PASSWORD 'secret'");
  await admin.ask("PUT /api/v1/limits/users/bob", { connections: 2 });
  const task = { action: "delete-keys", filter: { prefix: "a" } };
  for (const dryRun of [true, false]) await ann.ask("POST /api/v1/tasks", { ...task, dryRun });
  const all = [
    "default | set the user | ann on >… +@all -@admin ~a*",
    "ann | cancelled the event | a | x",
    "ann | cancelled events | a | count 2",
    "default | paused the group | a | g",
    "default | paused the topic | other",
    "default | created the user | CREATE USER bob WITH PASSWORD [REDACTED]",
    "default | set limits | users bob, connections 2",
    "ann | started a task | task 2, action delete-keys, prefix a",
  ];
  assert.deepEqual(await listed(admin), all);
  assert.deepEqual(await listed(ann), [...all.slice(1, 4), all[7]]);
  assert.deepEqual(await listed(ann, "topic=a&id=z"), ["ann | cancelled events | a | z | count 2"]);
  assert.deepEqual(await listed(ann, "group=g"), [all[3]]);
  const { next } = (await admin.ask("GET /api/v1/changes?limit=6")).json<Changes>();
  assert.deepEqual(await listed(admin, `after=${next}`), all.slice(0, 2));
  await admin.command("NAMESPACE", "CREATE", "team");
  assert.deepEqual(await listed(admin, "namespace=team"), [all[0], all[5], all[6]]);
  await admin.ask("POST /api/v1/tasks", { action: "cancel", filter: { topic: "a", text: "pay" } });
  assert.match(String((await listed(ann)).at(-1)), /action cancel, text \(hidden\)$/);
});
