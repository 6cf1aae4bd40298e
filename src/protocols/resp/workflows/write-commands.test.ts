import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

const topic = "workflow.w";
const layouts = [
  { count: 1, clientAt: 0, topicAt: 0, keyAt: 0 },
  { count: 3, clientAt: 1, topicAt: 2, keyAt: 1 },
  { count: 3, clientAt: 0, topicAt: 2, keyAt: 2 },
  { count: 3, clientAt: 2, topicAt: 0, keyAt: 1 },
] as const;

async function start(
  t: TestContext,
  { count, clientAt, topicAt, keyAt }: (typeof layouts)[number],
) {
  const world = await TopicShards.start(t, { count });
  await world.create(topic, topicAt);
  const client = world.all.connect(clientAt);
  /** Returns the reply to the last command. */
  const call = async (...commands: string[]) =>
    String((await world.done(client.pipeline(...commands))).at(-1));
  const json = async (command: string) => JSON.parse(await call(command));
  const take = async (from = topic) =>
    (await call(`EVENT.TAKE ${from} GROUP workers BLOCK 5000`)).split(",")[0];
  const claim = async () => {
    const delivery = await take();
    return { delivery, ...(await json(`WORKFLOW.CLAIM ${delivery}`)) };
  };
  return { world, call, json, take, claim, key: world.all.keyOn(keyAt) };
}

for (const layout of layouts) {
  const where = JSON.stringify(layout);

  test(`WORKFLOW.SAVE distinguishes invalid changes from a lost run, ${where}`, async (t) => {
    const { call, claim } = await start(t, layout);
    await call("WORKFLOW.START w a 5");
    const { delivery, revision } = await claim();
    const save = `WORKFLOW.SAVE ${delivery}`;
    assert.match(await call(`${save} ${revision} {"steps":[{"name":""}]}`), /^-INVALID /);
    assert.match(await call(`${save} ${revision} {"waits":["unknown"]}`), /^-INVALID /);
    assert.match(await call(`${save} ${revision - 1} {}`), /^-ERR /);
  });

  test(`a run waits, fails, is retried and is forked, ${where}`, async (t) => {
    const { call, json, take, claim, key } = await start(t, layout);
    assert.equal(
      await call(
        "MULTI",
        `INCR ${key}`,
        "WORKFLOW.START w a 5 IN 9 META k v",
        "WORKFLOW.START w a 6",
        "EXEC",
      ),
      "1,1,0",
    );
    let run = await claim();
    const save = async (verb: string, rest: string) => {
      const reply = await json(`WORKFLOW.${verb} ${run.delivery} ${run.revision} ${rest}`);
      return Object.assign(run, reply);
    };
    assert.equal(run.input, "5");
    assert.equal(await call(`WORKFLOW.WRITE ${run.delivery} "hi"`), "1");
    const waits = '[{"name":"ok","signals":["go"]}]';
    assert.equal((await save("WAIT", waits)).isSettled, true);
    assert.equal(await call("BEGIN", "WORKFLOW.SIGNAL w a go 7 ID x", "COMMIT"), "OK");
    run = await claim();
    assert.equal((await save("WAIT", waits)).ended[0].result, "7");
    await save("STEP", "pay ERROR declined");
    await save("END", "ERROR declined");
    assert.equal((await json("WORKFLOW.LIST w STATE failed META k v")).items[0].error, "declined");
    assert.equal(await call("WORKFLOW.RETRY w a"), "1");
    run = await claim();
    await save("STEP", "pay RESULT 1");
    const job = {
      name: "j",
      kind: "job",
      state: "waiting",
      start: { topic: "j", id: "j", input: "1" },
    };
    await save("SAVE", JSON.stringify({ steps: [job], wait: {} }));
    await call(`EVENT.ACK ${await take("j")} RESULT 8`);
    run = await claim();
    await save("END", `RESULT ${(await save("WAIT", "[]")).ended[0].result}`);
    assert.equal((await json("WORKFLOW.GET w a")).result, "8");
    assert.equal((await json(`WORKFLOW.READ ${topic} a BLOCK 0`)).chunks[0].chunk, '"hi"');
    assert.equal(await call("WORKFLOW.FORK w a b FROM pay"), "1");
    assert.equal((await json("WORKFLOW.STEPS w b")).length, 1);
  });

  test(`a refused step fails its whole transaction, ${where}`, async (t) => {
    const { call, claim, key } = await start(t, layout);
    for (const [begin, end] of [
      ["MULTI", "EXEC"],
      ["BEGIN", "COMMIT"],
    ] as const) {
      await call(`DEL ${key}`, `WORKFLOW.START w ${begin} 1`);
      const { delivery, revision } = await claim();
      const step = (rest: string) =>
        call(begin, `INCR ${key}`, `WORKFLOW.STEP ${rest}`, `INCR ${key}`, end);
      assert.doesNotMatch(await step(`${delivery} ${revision} a RESULT 1`), /^-/);
      const next = `${delivery} ${revision + 1}`;
      const wrong = [
        `${delivery} ${revision} b RESULT 1`,
        `${next} a RESULT 1`,
        `${next} b RESULT {`,
        `${next} b`,
        "unknown 1 b RESULT 1",
      ];
      for (const rest of wrong) assert.match(await step(rest), /^-/, rest);
      const steps = [{ name: "u", kind: "step", state: "done", hasUndo: true }];
      await call(`WORKFLOW.SAVE ${next} ${JSON.stringify({ steps })}`);
      assert.equal(await call(`WORKFLOW.CANCEL w ${begin}`), "1");
      assert.match(await step(`${delivery} ${revision + 2} b RESULT 1`), /^-.*was cancelled/);
      assert.equal(await call(`GET ${key}`), "2");
    }
  });

  test(`runs of 0.2.0 are neither started again nor executed, ${where}`, async (t) => {
    const { world, call, json, claim } = await start(t, layout);
    await world.done(world.all.engine(0).bucket(topic).insertOne({ _id: "old", claims: 0 }));
    assert.equal(await call("WORKFLOW.START w old 1"), "0");
    assert.match(await call("MULTI", "WORKFLOW.START w old 1", "EXEC"), /^-EXECABORT/);
    assert.match(await call("BEGIN", "WORKFLOW.START w old 1", "COMMIT"), /^-.*release 0.2.0/);
    await call(`EVENT.PUBLISH ${topic} old IN 0 1`);
    assert.match(await call("WORKFLOW.SIGNAL w old go 1"), /release 0.2.0/);
    assert.equal((await claim()).status, "settled");
    assert.deepEqual((await json("WORKFLOW.LIST w")).items, []);
    const history = { input: "1", createdAt: 1, retentionMs: 1, steps: [], signals: [] };
    await world.done(world.events.importRun({ topic, id: "old", ...history }));
    assert.equal((await claim()).status, "settled");
  });

  test(`a batch joins when its run has ended, ${where}`, async (t) => {
    const { call, claim } = await start(t, layout);
    const batch = `EVENT.BATCH b {"topic":"join"} {"topic":"${topic}","payload":"3"}`;
    assert.equal(await call(batch, batch), "OK");
    assert.equal((await claim()).status, "settled");
    const { delivery, revision, input } = await claim();
    assert.deepEqual([input, await call("EVENT.TAKE join GROUP workers")], ["3", "undefined"]);
    await call(`WORKFLOW.END ${delivery} ${revision} RESULT 1`);
    assert.match(await call("EVENT.TAKE join GROUP workers BLOCK 5000"), /cronos.batch,b/);
  });
}

test("a worker needs permission for the jobs that it starts", async (t) => {
  const { call, claim } = await start(t, layouts[0]);
  await call(
    "WORKFLOW.START w a 1",
    `ACL SETUSER ann on >pw ~${topic} +@all -workflow.end`,
    "AUTH ann pw",
  );
  const { delivery, revision } = await claim();
  const steps = [
    { name: "j", kind: "job", state: "waiting", start: { topic: "j", id: "j", input: "1" } },
  ];
  assert.match(
    await call(`WORKFLOW.SAVE ${delivery} ${revision} ${JSON.stringify({ steps })}`),
    /^-NOPERM/,
  );
  assert.match(await call(`EVENT.BATCH b {"topic":"${topic}"} {"topic":"j"}`), /^-NOPERM/);
  assert.match(
    await call("BEGIN", `WORKFLOW.END ${delivery} ${revision} RESULT 1`, "COMMIT"),
    /^-NOPERM/,
  );
});
