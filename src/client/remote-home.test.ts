import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { CronosError } from "../base/errors.ts";
import { defineJob } from "../jobs/define-job.ts";
import { defineWorkflow } from "../jobs/workflows/define-workflow.ts";
import { RemoteHomeNamespace } from "./remote-home.ts";

test("workers know the home namespace of their user", async (t) => {
  const { database, connectAs, clock } = await serveDatabase(t);
  await database.namespaces.create("shop");
  const names = { isCommand: () => true, isCategory: () => true };
  await database.users.change("ann", ["on", ">pw", "~*", "+@all", "ns:shop", "home:shop"], names);
  const db = await connectAs("ann", "pw");
  const job = defineJob<null, string>("j");
  const workflow = defineWorkflow("w", async (flow) => flow.namespace);
  db.jobs.work(job, {}, (_data, run) => run.namespace);
  assert.equal(await (await db.jobs.add(job, null, { at: clock.now() })).result(), "shop");
  db.workflows.work(workflow);
  assert.equal(await (await db.workflows.start(workflow, "a", undefined)).result(), "shop");
  await db.close();
});

test("the home is global until a server names it", async () => {
  const replies = [new CronosError("INVALID_ARGUMENT", "Unknown rpc"), {}, { text: "shop" }];
  const call = async <T>(): Promise<T> => {
    const reply = replies.shift();
    if (reply instanceof Error) throw reply;
    return reply as T;
  };
  const home = new RemoteHomeNamespace({ call });
  for (const name of ["global", "global", "shop", "shop"]) {
    await home.load();
    assert.equal(home.name, name);
  }
});
