/** Due work does not overtake a call that waits for a transaction, on whichever shard it waits. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { must } from "../../base/assert.ts";
import { PREPARED_EVENTS_MIN } from "../../models/events/changes/prepared-change.ts";
import { sleep } from "../../ports/sleep.ts";

const DUE_MS = 200;
const OWNER = 1;
const run = { topic: "workflow.w", id: "r" };

interface Scene {
  readonly t: TestContext;
  readonly world: TopicShards;
  readonly topic: string;
}

/** Delays writers until `during` has ended. */
type Delay = (scene: Scene, during: () => Promise<void>) => Promise<unknown>;

/** The commit's first attempt is discarded, so the second delays all writers. */
async function inSlicedCommit({ t, world, topic }: Scene, during: () => Promise<void>) {
  const event = { topic, payload: "1", in: 1e7 };
  const model = world.model(world.shardOf(topic));
  const commits = sliceCommits(t);
  const acts = [
    commits.afterSlice(1, () => model.sliced.invalidate()),
    commits.afterSlice(2, () => {
      assert.ok(model.areWritersDelayed);
      return during();
    }),
  ];
  const committed = world.transact(async (tx) => {
    for (const id of ["a", "b", "c"]) await tx.publish({ ...event, id });
    await tx.cancel({ topic, prefix: "a" });
    await tx.cancel({ topic: "on-0", ids: ["unknown"] });
  });
  await world.done(Promise.all([committed, ...acts]));
}

function inSlicedCommitOn(shard: number): Delay {
  return (scene, during) => inSlicedCommit({ ...scene, topic: `on-${shard}` }, during);
}

const delays: Record<string, Delay> = {
  "a sliced commit on the meta shard": inSlicedCommitOn(0),
  "a sliced commit on the topic's shard": inSlicedCommitOn(OWNER),
  "a sliced commit on the client's shard": inSlicedCommitOn(2),
  "a sliced commit that locks the topic": inSlicedCommit,
  "an exclusive transaction": async ({ world }, during) => {
    const client = world.all.connect(0);
    await world.done(client.call("BEGIN EXCLUSIVE").then(during));
    await world.done(client.call("COMMIT"));
  },
  "an exclusive transaction that then locks the topic": async ({ world, topic }, during) => {
    const client = world.all.connect(0);
    const writes = [`EVENT.CANCEL ${topic} unknown`, `SET ${world.all.keyOn(0)} v`];
    await world.done(client.pipeline("BEGIN EXCLUSIVE", ...writes).then(during));
    await world.done(client.call("COMMIT"));
  },
  "a prepared transaction": async ({ t, world, topic }, during) => {
    const decided = sliceCommits(t, 100).afterSlice(1, during);
    const committed = world.transact(async (tx) => {
      await tx.cancel({ topic, ids: ["unknown"] });
      for (const id of ["a", "b"]) {
        await tx.publish({ topic: "on-0", id, payload: "1", in: 1e7 });
        await tx.cancel({ topic: "on-0", prefix: id });
      }
    });
    await world.done(Promise.all([committed, decided]));
  },
};

type Call = (world: TopicShards) => Promise<unknown>;

function command(text: string, shard = 2): Call {
  return (world) => world.all.connect(shard).call(text);
}

const unknownIds = Array.from({ length: PREPARED_EVENTS_MIN }, (_, n) => `u${n}`);
const changes: Record<string, Call> = {
  "cancel()": (world) => world.eventsAt(2).cancel({ topic: "t", ids: ["t-0"] }),
  "a local EVENT.CANCEL": command("EVENT.CANCEL t t-0", OWNER),
  "a forwarded EVENT.CANCEL": command("EVENT.CANCEL t t-0"),
  "EVENT.RESCHEDULE of several events": command("EVENT.RESCHEDULE t IN 9000000 PREFIX t-0"),
  "a drafted EVENT.CANCEL": command(`EVENT.CANCEL t t-0 ${unknownIds.join(" ")}`),
  "a replacement": command("EVENT.PUBLISH t t-0 IN 9000000 x REPLACE"),
};

const signals: Record<string, Call> = {
  "signalRun()": (world) => world.eventsAt(2).signalRun({ ...run, name: "go", data: "1" }),
  "WORKFLOW.SIGNAL": command("WORKFLOW.SIGNAL w r go 1"),
  "WORKFLOW.SIGNAL in the topic's process": command("WORKFLOW.SIGNAL w r go 1", OWNER),
};

async function start(t: TestContext, topic: string): Promise<Scene> {
  const world = await TopicShards.start(t, { delayMsMax: 2 });
  for (const shard of [0, 1, 2]) await world.create(`on-${shard}`, shard);
  await world.create(topic, OWNER);
  return { t, world, topic };
}

async function callInTime(scene: Scene, delay: Delay, call: Call): Promise<void> {
  const { world } = scene;
  let reply: Promise<unknown> | undefined;
  await delay(scene, () => {
    reply = call(world);
    return sleep(world.all.time, 2 * DUE_MS);
  });
  await world.done(must(reply));
  await world.pass(50);
}

for (const [cause, delay] of Object.entries(delays)) {
  for (const [name, change] of Object.entries(changes)) {
    test(`an event does not overtake ${name} during ${cause}`, async (t) => {
      const scene = await start(t, "t");
      const { inbox } = await scene.world.subscribe({ topic: "t", group: "g" }, OWNER);
      await scene.world.publish("t", 2, { in: DUE_MS });
      await callInTime(scene, delay, change);
      assert.deepEqual(inbox.ids, ["t-1"]);
    });
  }

  for (const [name, signal] of Object.entries(signals)) {
    test(`${name} counts from its arrival during ${cause}`, async (t) => {
      const scene = await start(t, run.topic);
      const { world } = scene;
      await world.done(world.events.startRun({ ...run, input: "null" }));
      const deadline = world.all.time.now() + DUE_MS;
      await callInTime(scene, delay, signal);
      const { items } = await world.done(world.events.listRunSignals(run));
      assert.ok(must(items[0]).at < deadline);
    });
  }
}
