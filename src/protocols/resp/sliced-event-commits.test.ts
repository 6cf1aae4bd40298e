/** Sliced commits of Redis commands in a database without shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase } from "../../../test/support/crashable-database.ts";
import { LocalRespClient } from "../../../test/support/local-resp-client.ts";
import { Inbox } from "../../../test/support/sharded-topics.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { must } from "../../base/assert.ts";
import { PREPARED_EVENTS_MIN } from "../../models/events/changes/prepared-change.ts";

const cancel = "EVENT.CANCEL t PREFIX e";

async function start(t: TestContext) {
  const lives = await CrashableDatabase.start(t);
  const { db } = lives;
  const done = async <T>(promise: Promise<T>): Promise<T> => {
    const state = { isDone: false };
    void Promise.allSettled([promise]).then(() => (state.isDone = true));
    for (let ms = 0; !state.isDone; ms += 10) {
      assert.ok(ms < 20_000, "The call hangs");
      await lives.advance(10);
    }
    return promise;
  };
  const events = Array.from({ length: PREPARED_EVENTS_MIN }, (_, n) => {
    return { topic: "t", id: `e${n}`, payload: "x", in: n === 0 ? 0 : 1e7 };
  });
  const inbox = new Inbox();
  await done(db.events.subscribeEncoded({ topic: "t", group: "g", handlers: 1 }, inbox));
  await done(db.events.publishBatch(events));
  await lives.advance(20);
  t.mock.method(db.shardParts.shard.drafts, "build", async () => undefined);
  const client = new LocalRespClient(db, lives.node.clock);
  /** Returns the last reply. */
  const run = async (...commands: string[]) => {
    let reply;
    for (const command of commands) reply = await done(client.call(...command.split(" ")));
    return String(reply);
  };
  const left = () => done(lives.db.events.cancel({ topic: "t", prefix: "e" }));
  const ack = `EVENT.ACK ${must(inbox.deliveries[0]).deliveryId}`;
  return { lives, db, done, run, left, ack, commits: sliceCommits(t, 4) };
}

for (const begin of ["BEGIN", "BEGIN EXCLUSIVE"]) {
  test(`the sliced commit of ${begin} keeps the order of its commands`, async (t) => {
    const { db, done, run, left, ack, commits } = await start(t);
    await run(begin, "EVENT.PUBLISH t e-first IN 99999 x", ack, "SET k v", cancel);
    await run("WORKFLOW.START w a 1", "EVENT.CANCEL workflow.w a");
    assert.equal(await run("EVENT.PUBLISH t e-last IN 99999 x", "COMMIT"), "OK");
    assert.equal(await run("EVENT.STATE t e0"), "acknowledged");
    const started = await done(db.events.getRun({ topic: "workflow.w", id: "a" }));
    assert.deepEqual([started?.state, await run("GET k")], ["cancelled", "v"]);
    assert.deepEqual([await left(), commits.adopted], [1, 1]);
  });
}

test("a refused acknowledgement undoes the whole sliced commit", async (t) => {
  const { run, left, ack, commits } = await start(t);
  const reply = await run(
    "BEGIN",
    "SET k v",
    cancel,
    ack,
    ack,
    "EVENT.PUBLISH t e IN 9 x",
    "COMMIT",
  );
  assert.match(reply, /^-.*delivery/i);
  assert.deepEqual([await run("EXISTS k"), await left()], ["0", PREPARED_EVENTS_MIN]);
  assert.equal(commits.attempts, 1);
});

test("EXEC does not pause", async (t) => {
  const { run, commits } = await start(t);
  assert.equal(await run("MULTI", cancel, "EXEC"), String(PREPARED_EVENTS_MIN));
  assert.equal(commits.attempts, 0);
});

for (const commands of [[cancel], ["BEGIN", cancel, "COMMIT"]]) {
  test(`${commands.at(-1)} is all or nothing if the database closes in a pause`, async (t) => {
    const { lives, db, done, run, left, commits } = await start(t);
    const closing = commits.afterSlice(4, () => ({ closed: db.close({ timeoutMs: 0 }) }));
    const reply = await run(...commands);
    await done((await closing).closed);
    await done(lives.open());
    assert.equal(await left(), reply.startsWith("-") ? PREPARED_EVENTS_MIN : 0, reply);
  });
}
