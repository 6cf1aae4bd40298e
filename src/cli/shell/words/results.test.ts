import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";
import { connect } from "../../../client/connect.ts";
import { defineJob } from "../../../jobs/define-job.ts";

test("result, batch and show report on a job and its held join", async (t) => {
  const { server, output } = await shellFixture(t);
  const db = await connect(server.grpc);
  try {
    const job = defineJob<number, number>("double");
    const join = { topic: "sum", id: "j", payload: "0", meta: { "cronos.batch": "b" } };
    const children = [{ topic: "double", id: "a", payload: "21" }];
    await db.transact(async (tx) => tx.events.startBatch({ id: "b", children, join }));
    const held = await output("show sum j --output table");
    assert.match(held, /^j in sum is held\ndue +held\n[^]*^batch +0 of 1 done/m);
    const waited = output("result double a wait 10m");
    db.jobs.work(job, {}, (n, run) => run.progress(50).then(() => 2 * n));
    assert.equal(await waited, "acknowledged\t42\t50\t\t\n");
    assert.match(await output("show double a --output table"), /^progress +50\nresult +42$/m);
    assert.equal(await output("batch b"), "double\ta\tdone\t42\t\n");
    assert.equal(await output("batch b count"), "1\t1\t0\t0\n");
  } finally {
    await db.close();
  }
});
